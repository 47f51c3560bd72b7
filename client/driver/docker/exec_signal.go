package docker

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// startPause is the interval at which the engine is polled for a command's PID. The engine reports the command as
// running before its process exists and sends no event when the process starts.
const startPause = 10 * time.Millisecond

// signal sends a signal to the command and its child processes. It does nothing if the command has exited.
func (x *execution) signal(n syscall.Signal) error {
	ctx, cancel := context.WithTimeout(context.Background(), execKillTimeout)
	defer cancel()
	for {
		i, err := x.inspect(ctx)
		switch {
		case isNotFound(err):
			return nil
		case err != nil:
			return fmt.Errorf("the command may still be running in container %.12s: %s", x.container, x.d.errorText(err))
		case !i.Running:
			return nil
		case i.Pid > 0:
			if err := signalGroup(i.Pid, x.container, n); err != nil {
				return fmt.Errorf("the command may still be running in container %.12s: %w", x.container, err)
			}
			return nil
		}
		select {
		case <-time.After(startPause):
		case <-ctx.Done():
			return fmt.Errorf("the command may still be running in container %.12s: %w", x.container, ctx.Err())
		}
	}
}

// signalGroup sends a signal to the process group led by pid. It first checks that the process belongs to the
// container, because a PID reported by a remote engine could match an unrelated local process.
func signalGroup(pid int, container string, n syscall.Signal) error {
	fd, err := unix.PidfdOpen(pid, 0)
	if errors.Is(err, unix.ESRCH) {
		return errors.New("the process is not visible to the agent")
	}
	if err != nil {
		return fmt.Errorf("failed to open process: %w", err)
	}
	defer unix.Close(fd)
	// Read the cgroup file first, then use the pidfd to check that the process is still alive. If it is, the PID cannot
	// have been reused, so we read the right file.
	text, err := os.ReadFile(fmt.Sprintf("/proc/%d/cgroup", pid))
	if err != nil || !strings.Contains(string(text), container) {
		return errors.New("the process is not visible to the agent")
	}
	if err := unix.PidfdSendSignal(fd, 0, nil, 0); err != nil { // check that the process still exists
		return signalError(err)
	}
	if err := unix.Kill(-pid, n); err == nil {
		return nil
	}
	return signalError(unix.PidfdSendSignal(fd, n, nil, 0)) // The process is not a group leader, so signal it directly.
}

func signalError(err error) error {
	if err == nil || errors.Is(err, unix.ESRCH) {
		return nil
	}
	return fmt.Errorf("failed to signal process: %w", err)
}
