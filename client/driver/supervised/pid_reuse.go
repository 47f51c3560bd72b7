package supervised

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strconv"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// identity uniquely identifies a process. The kernel reuses PIDs, but the combination of PID and start time is unique
// within a boot. The boot ID is used to detect reboots.
type identity struct {
	PID   int
	Start uint64 // clock ticks since boot, field 22 of /proc/PID/stat
}

// BootID returns an ID that changes each time the machine boots. A system container shares its host's kernel, so the ID
// also has the start time of process 1.
func BootID() (string, error) {
	b, err := os.ReadFile("/proc/sys/kernel/random/boot_id")
	if err != nil {
		return "", fmt.Errorf("failed to read boot ID: %w", err)
	}
	first, _, _ := readStat(1) // may be hidden from an agent that is not root
	return fmt.Sprintf("%s+%d", strings.TrimSpace(string(b)), first.Start), nil
}

// readStat returns a process's identity and whether it is a zombie (exited but not yet reaped). ok is false if there is
// no such process.
func readStat(pid int) (i identity, zombie, ok bool) {
	stat, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	if err != nil {
		return identity{}, false, false
	}
	// The second field is the name in parentheses, which can contain any characters. The third field is the state.
	nameEnd := strings.LastIndexByte(string(stat), ')')
	fields := strings.Fields(string(stat[nameEnd+1:]))
	if len(fields) < 20 {
		return identity{}, false, false
	}
	start, err := strconv.ParseUint(fields[19], 10, 64)
	zombie = fields[0] == "Z" || fields[0] == "X"
	return identity{PID: pid, Start: start}, zombie, err == nil
}

// identify returns the identity of a live process. ok is false if the process has exited.
func identify(pid int) (i identity, ok bool) {
	i, zombie, ok := readStat(pid)
	return i, ok && !zombie
}

// process is a handle to a process. Unlike a PID, it can never refer to a different process later.
type process struct {
	fd *os.File // a pidfd, which becomes readable when the process exits
}

// open returns a handle to the process, or nil if it has exited.
func (i identity) open() (*process, error) {
	p, err := openProcess(i.PID)
	if errors.Is(err, unix.ESRCH) || errors.Is(err, unix.EINVAL) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	// Check the start time after opening the process. Otherwise, the PID could have been reused in between.
	if now, ok := identify(i.PID); !ok || now != i {
		p.close()
		return nil, nil
	}
	return p, nil
}

// openProcess opens the process that currently has the given PID, even if it is a zombie.
func openProcess(pid int) (*process, error) {
	fd, err := unix.PidfdOpen(pid, 0)
	if err == nil {
		// Non-blocking mode lets us wait for the process without tying up an OS thread.
		err = unix.SetNonblock(fd, true)
		if err != nil {
			unix.Close(fd)
		}
	}
	if err != nil {
		return nil, fmt.Errorf("failed to open process %d: %w", pid, err)
	}
	return &process{fd: os.NewFile(uintptr(fd), "pidfd")}, nil
}

// signal sends a signal. It does nothing if the process has exited.
func (p *process) signal(s syscall.Signal) error {
	fd, err := fdOf(p.fd)
	if err == nil {
		err = unix.PidfdSendSignal(fd, s, nil, 0)
	}
	if err != nil && !errors.Is(err, unix.ESRCH) {
		return fmt.Errorf("failed to send %v: %w", s, err)
	}
	return nil
}

// wait waits for the process to exit and reaps it if it is our child. It returns ctx's error if ctx is done first.
func (p *process) wait(ctx context.Context) error {
	err := p.await(ctx)
	if err == nil {
		p.reap()
	}
	return err
}

// await waits for the process to exit. It returns ctx's error if ctx is done first.
func (p *process) await(ctx context.Context) error {
	return awaitReadable(ctx, p.fd, func(fd int) bool {
		n, err := unix.Poll([]unix.PollFd{{Fd: int32(fd), Events: unix.POLLIN}}, 0)
		failed := err != nil && !errors.Is(err, unix.EINTR)
		return n > 0 || failed
	})
}

// reap reaps the exited process if it is our child.
func (p *process) reap() {
	if fd, err := fdOf(p.fd); err == nil {
		// This fails if the process is not our child. In that case, its parent reaps it.
		_ = unix.Waitid(unix.P_PIDFD, fd, nil, unix.WEXITED|unix.WNOHANG, nil)
	}
}

// reapZombie reaps the process if it is our child and has exited.
func (i identity) reapZombie() {
	fd, err := unix.PidfdOpen(i.PID, 0)
	if err != nil {
		return
	}
	if now, zombie, ok := readStat(i.PID); ok && zombie && now == i {
		_ = unix.Waitid(unix.P_PIDFD, fd, nil, unix.WEXITED|unix.WNOHANG, nil)
	}
	unix.Close(fd)
}

func (p *process) close() { p.fd.Close() }

// awaitReadable waits until the callback returns true or ctx is done. It uses the runtime's poller, so it does not
// block a thread.
func awaitReadable(ctx context.Context, f *os.File, ready func(fd int) bool) error {
	conn, err := f.SyscallConn()
	if err != nil {
		return fmt.Errorf("failed to poll file descriptor: %w", err)
	}
	if err := f.SetReadDeadline(time.Time{}); err != nil {
		return fmt.Errorf("failed to poll file descriptor: %w", err)
	}
	stop := context.AfterFunc(ctx, func() { _ = f.SetReadDeadline(time.Unix(1, 0)) })
	defer stop()
	err = conn.Read(func(fd uintptr) bool { return ready(int(fd)) })
	if err != nil && ctx.Err() != nil {
		return ctx.Err()
	}
	if err != nil {
		return fmt.Errorf("failed to poll file descriptor: %w", err)
	}
	return nil
}

// fdOf returns the file's descriptor. File.Fd cannot be used, because it would remove the file from the runtime's
// poller.
func fdOf(f *os.File) (int, error) {
	conn, err := f.SyscallConn()
	if err != nil {
		return 0, err
	}
	n := 0
	err = conn.Control(func(fd uintptr) { n = int(fd) })
	return n, err
}
