//go:build integration

package docker

import (
	"errors"
	"strings"
	"testing"

	"cube/api"
	"cube/client/driver"
	"cube/client/driver/drivertest"
	"cube/internal/model"
)

// TestDevicePassthrough checks that a program can only open the device if it is assigned to the instance. It
// also checks that such a container is adopted like any other.
func TestDevicePassthrough(t *testing.T) {
	t.Parallel()
	path := deviceFile(t)
	s := newHarness(t)
	seen := s.watch()
	for name, devices := range map[string][]driver.Device{
		"by ID":   {held("fuse", path, "", path)},
		"by path": {held("kvm", "kvm-00", "", path), held("kvm", "kvm-01", "", path), held("licence", "l1", "", "")},
		"none":    nil,
	} {
		c := s.config(drivertest.Program{Args: []string{"-open", path}})
		c.Devices = devices
		h, at, err := s.Start(s.ctx, c, nil)
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		if devices == nil {
			s.await(seen, h) // the program exits immediately, because the file does not exist
			continue
		}
		s.reads(h, "opened "+path)
		again, then, err := s.Start(s.ctx, c, nil)
		if err != nil || again != h || !then.Equal(at) {
			t.Errorf("%s: the second start returns %+v since %s (%v), the first %+v since %s", name,
				again, then, err, h, at)
		}
	}
}

// TestEngineUsage checks the usage reported by the engine, which is used if a container's control group is not
// visible to the agent.
func TestEngineUsage(t *testing.T) {
	t.Parallel()
	s := newHarness(t)
	h, _, err := s.Start(s.ctx, s.config(drivertest.Program{Lines: 1}), nil)
	if err != nil {
		t.Fatal(err)
	}
	s.reads(h, "out 1")
	u, err := s.engineUsage(s.ctx, h)
	if err != nil || u.CPU <= 0 || u.Memory <= 0 || u.Memory > 64<<20 {
		t.Errorf("the engine reports a usage of %+v, %v", u, err)
	}
	if _, err := s.Stop(s.ctx, h, "SIGKILL", 0); err != nil {
		t.Fatal(err)
	}
	if u, err := s.engineUsage(s.ctx, h); api.CodeOf(err) != api.CodeConflict {
		t.Errorf("for an ended container the engine reports %+v, %v", u, err)
	}
}

// reads waits until an instance has printed a line.
func (s *harness) reads(h driver.Handle, line string) {
	s.Helper()
	l, err := s.Logs(s.ctx, h.Key.Allocation, api.LogRequest{Stream: "stdout", Tail: -1, Follow: true})
	if err != nil {
		s.Fatal(err)
	}
	defer l.Close()
	got, buf := "", make([]byte, 256)
	for !strings.Contains(got, line+"\n") {
		n, err := l.Read(buf)
		got += string(buf[:n])
		if err != nil && n == 0 {
			s.Fatalf("%q is missing in the output %q: %v", line, got, err)
		}
	}
}

// TestMissingDevices requests devices that this machine does not have. The error must be a single line that explains
// how to fix the problem.
func TestMissingDevices(t *testing.T) {
	t.Parallel()
	s := newHarness(t)
	for name, c := range map[string]struct {
		device driver.Device
		says   string
	}{
		"no runtime": {held("gpu", "GPU-0000", "nvidia", ""), "GPU-0000"},
		"no file": {held("card", "c0", "", "/dev/no-such-device"),
			"Docker cannot add device /dev/no-such-device to the container: "},
	} {
		cfg := s.config(drivertest.Program{})
		cfg.Devices = []driver.Device{c.device}
		_, _, err := s.Start(s.ctx, cfg, nil)
		var failed *driver.StartError
		if !errors.As(err, &failed) || failed.Failure != model.FailureStart || !failed.Permanent ||
			!strings.Contains(err.Error(), c.says) || strings.Contains(err.Error(), "\n") {
			t.Errorf("%s: %v, want one line containing %q", name, err, c.says)
		}
	}
	if left := s.containers(); len(left) != 0 {
		t.Errorf("failed starts left %d containers", len(left))
	}
}
