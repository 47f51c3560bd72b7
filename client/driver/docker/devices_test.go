package docker

import (
	"os"
	"strings"
	"testing"

	"cube/api"
	"cube/client/driver"
)

// deviceFile returns one of this machine's devices that containers cannot access by default.
func deviceFile(t *testing.T) string {
	t.Helper()
	for _, path := range []string{"/dev/fuse", "/dev/net/tun", "/dev/kvm", "/dev/loop-control"} {
		if _, err := os.Stat(path); err == nil {
			return path
		}
	}
	t.Fatal("this test needs a device that containers do not get by default, e.g. modprobe fuse")
	return ""
}

func held(kind, id, vendor, path string) driver.Device {
	return driver.Device{DeviceClaim: api.DeviceClaim{Type: kind, ID: id, Share: api.WholeDevice}, Vendor: vendor,
		Path: path}
}

func TestDeviceErrors(t *testing.T) {
	gpu := &driver.Config{Devices: []driver.Device{held("gpu", "GPU-1", "nvidia", "")}}
	file := &driver.Config{Devices: []driver.Device{held("kvm", "kvm-00", "", "/dev/kvm")}}
	for _, c := range []struct {
		config     *driver.Config
		text, says string
	}{
		{gpu, `could not select device driver "nvidia" with capabilities: [[gpu]]`,
			"Install the NVIDIA Container Toolkit"},
		{gpu, "OCI runtime create failed: error running hook #0: exit status 1, stdout: , stderr: " +
			"nvidia-container-cli: device error: GPU-1: unknown device",
			"the NVIDIA Container Toolkit cannot add GPU-1 to the container: nvidia-container-cli"},
		{file, `error gathering device information while adding custom device "/dev/kvm": no such file or directory`,
			"Docker cannot add device /dev/kvm"},
		{file, `error gathering device information while adding custom device "/dev/fuse": x`, ""},
		{file, `could not select device driver "nvidia" with capabilities: [[gpu]]`, ""},
		{gpu, "exec: no such file or directory", ""},
	} {
		if got := deviceError(c.config, c.text); (c.says == "" && got != "") || !strings.Contains(got, c.says) {
			t.Errorf("%q is explained as %q, want %q", c.text, got, c.says)
		}
	}
}

func TestAttackUnassignedGPUs(t *testing.T) {
	for _, env := range []map[string]string{nil, {visibleNvidia: "all"}} {
		if got := environment(&driver.Config{Job: "shop:web", Env: env})[visibleNvidia]; got != "void" {
			t.Errorf("with %v: got %q, want void", env, got)
		}
	}
}
