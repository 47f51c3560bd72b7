package supervised

import (
	"bytes"
	"context"
	"errors"
	"io"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"cube/client/driver"
)

// sleeper starts an instance that runs until it is stopped.
func (s *harness) sleeper() driver.Handle {
	s.Helper()
	return s.Launch(s.Command("/bin/sleep", "1000"))
}

func (s *harness) exec(h driver.Handle, script string) (code int, out string) {
	s.Helper()
	var b bytes.Buffer
	code, err := s.Exec(s.Ctx, h, &driver.ExecRequest{Command: []string{"/bin/sh", "-c", script}, Stdout: &b,
		Stderr: &b})
	if err != nil {
		s.Fatal(err)
	}
	return code, b.String()
}

func TestCancelKillsChildProcesses(t *testing.T) {
	s := newHarness(t)
	h := s.sleeper()
	ctx, cancel := context.WithCancel(s.Ctx)
	read, write := io.Pipe()
	done := make(chan error, 1)
	go func() {
		_, err := s.Exec(ctx, h, &driver.ExecRequest{Command: []string{"/bin/sh", "-c", "sleep 1000 & echo $!; wait"},
			Stdout: write})
		done <- err
	}()
	said := make([]byte, 32)
	n, err := read.Read(said)
	if err != nil {
		t.Fatal(err)
	}
	pid, err := strconv.Atoi(strings.TrimSpace(string(said[:n])))
	if err != nil {
		t.Fatal(err)
	}
	child, err := openProcess(pid)
	if err != nil {
		t.Fatal(err)
	}
	defer child.close()
	cancel()
	if err := <-done; !errors.Is(err, context.Canceled) {
		t.Errorf("Exec returns %v", err)
	}
	if err := child.await(s.Ctx); err != nil {
		t.Errorf("a child process of the command is still running: %v", err)
	}
}

func TestBackgroundProcessDoesNotBlockExec(t *testing.T) {
	s := newHarness(t)
	h := s.sleeper()
	code, out := s.exec(h, "sleep 1000 & echo $!; exit 3") // sleep keeps the output open
	pid, err := strconv.Atoi(strings.TrimSpace(out))
	if code != 3 || err != nil {
		t.Fatalf("got exit code %d and output %q", code, out)
	}
	// Without cgroups, stopping the instance doesn't find this process.
	if err := syscall.Kill(pid, syscall.SIGKILL); err != nil {
		t.Errorf("the background process has ended: %v", err)
	}
}

func TestCommandThatCannotBeRun(t *testing.T) {
	s := newHarness(t)
	h := s.sleeper()
	for _, r := range []driver.ExecRequest{{Command: []string{"/etc/passwd"}},
		{Command: []string{"true"}, WorkDir: "/no/such"}} {
		if code, err := s.Exec(s.Ctx, h, &r); code != driver.ExecNotRunnable || err == nil {
			t.Errorf("%+v returns %d, %v, want 126 and an error", r, code, err)
		}
	}
}
