package supervised

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"cube/api/reason"
	"cube/client/driver"
	"cube/client/driver/transcript"
	"cube/internal/lib/dirtree"
	"cube/internal/lib/watchdog"
)

// killTimeout is how long to wait for an instance to exit after SIGKILL. Its processes can be stuck in the kernel.
const killTimeout = 5 * time.Minute

// Stop signals the program, then kills it and all its descendants after the timeout; see driver.Driver. Stop does not
// lock the instance, which allows a concurrent call with a shorter timeout to take effect.
func (d *Driver) Stop(ctx context.Context, h driver.Handle, signal string, timeout time.Duration) (bool, error) {
	number := unix.SignalNum(cmp.Or(signal, "SIGTERM"))
	if number == 0 {
		return false, fmt.Errorf("unknown signal %s", signal)
	}
	s, err := parseData(h.Data)
	if err != nil {
		return false, err
	}
	supervisor, err := d.supervisorOf(&s)
	if supervisor == nil {
		return false, err
	}
	defer supervisor.close()
	program, err := s.Program.open()
	if err != nil {
		return false, err
	}
	if program == nil { // the program has exited, and its supervisor is about to exit
		return false, d.awaitEnd(ctx, supervisor, killTimeout)
	}
	defer program.close()
	deadline := time.Now().Add(timeout)
	shutdownCtx, cancel := context.WithDeadline(ctx, deadline)
	defer cancel()
	askedToStop := false
	if number != syscall.SIGKILL {
		askedToStop = d.shutDown(shutdownCtx, h)
	}
	if !askedToStop {
		if err := program.signal(number); err != nil {
			return false, err
		}
	}
	if err := d.awaitEnd(ctx, supervisor, time.Until(deadline)); !errors.Is(err, errStillRunning) {
		return false, err
	}
	if err := program.signal(syscall.SIGKILL); err != nil {
		return false, err
	}
	return true, d.awaitEnd(ctx, supervisor, killTimeout)
}

// Signal implements driver.Driver.
func (d *Driver) Signal(_ context.Context, h driver.Handle, signal string) error {
	s, err := parseData(h.Data)
	if err != nil {
		return err
	}
	if boot, err := BootID(); err != nil || boot != s.Boot {
		return err
	}
	program, err := s.Program.open()
	if program == nil {
		return err
	}
	defer program.close()
	return program.signal(unix.SignalNum(signal))
}

// errStillRunning indicates that the instance did not exit within the timeout.
var errStillRunning = errors.New("the instance is still running")

// awaitEnd waits for the supervisor to exit, which it does once all of the instance's processes have exited.
func (d *Driver) awaitEnd(ctx context.Context, supervisor *process, timeout time.Duration) error {
	callCtx, cancel := watchdog.WithTimeout(ctx, timeout)
	defer cancel()
	err := supervisor.wait(callCtx)
	switch {
	case err == nil:
		return nil
	case ctx.Err() != nil:
		return fmt.Errorf("failed to wait for the instance to exit: %w", ctx.Err())
	case errors.Is(err, context.DeadlineExceeded):
		return errStillRunning
	}
	return err
}

// supervisorOf returns a handle to the run's supervisor, or nil if it has exited.
func (d *Driver) supervisorOf(s *Run) (*process, error) {
	boot, err := BootID()
	if err != nil {
		return nil, err
	}
	if boot != s.Boot {
		return nil, nil
	}
	p, err := s.Supervisor.open()
	if p == nil {
		s.Supervisor.reapZombie()
	}
	return p, err
}

// Remove saves the tail of the instance's output, then deletes its files; see driver.Driver.
func (d *Driver) Remove(ctx context.Context, h driver.Handle) error {
	unlock, err := d.locks.Lock(ctx, h.Key)
	if err != nil {
		return err
	}
	defer unlock()
	home, ok := d.archive.Dir(h.Key.Allocation)
	if !ok {
		return nil
	}
	dir := runDir(home, h.Key.Restarts)
	s, err := readState(dir)
	if err != nil {
		return err
	}
	if s == nil || s.data() != h.Data {
		return nil // the instance has already been removed
	}
	x, err := d.exitOf(dir, s)
	if err != nil {
		return err
	}
	if x == nil {
		return fmt.Errorf("the instance is still running (PID %d): stop it first", s.Program.PID)
	}
	group{dirs: s.Cgroups}.destroy()
	tail := transcript.LastBytes(transcript.KeepBytes)
	output := transcript.OpenOutput(dir)
	defer output.Close()
	err = output.Each(func(r transcript.Record) error { tail.Add(r); return nil })
	if err == nil {
		err = d.archive.Keep(h.Key, tail)
	}
	if err != nil {
		// Remove the instance even if its output is unreadable.
		d.log.Warn("failed to save instance logs", "dir", dir, "error", err)
	}
	if err := dirtree.Remove(dir); err != nil {
		return fmt.Errorf("failed to delete run directory: %w", err)
	}
	return nil
}

// exitOf returns a run's exit status, or nil if the run is still active. If the supervisor was killed before recording
// an exit status, exitOf records one on its behalf.
func (d *Driver) exitOf(dir string, s *Run) (*driver.Exit, error) {
	x, err := readExit(dir)
	if x != nil && x.Signal == int(syscall.SIGTERM) {
		// If no agent is running at shutdown, the init system sends this signal to all remaining processes.
		if boot, err := BootID(); err == nil && boot != s.Boot {
			x.KilledBy = reason.NodeShutdown
		}
	}
	if x != nil || err != nil {
		return x, err
	}
	supervisor, err := d.supervisorOf(s)
	if err != nil {
		return nil, err
	}
	if supervisor != nil {
		supervisor.close()
		return nil, nil
	}
	// Check again, since the supervisor may have written the exit status just before it exited.
	x, err = readExit(dir)
	if x != nil || err != nil {
		return x, err
	}
	boot, err := BootID()
	if err != nil {
		return nil, err
	}
	x = &driver.Exit{Code: 128 + int(syscall.SIGKILL), Signal: int(syscall.SIGKILL),
		Message: "the supervisor was killed", FinishedAt: time.Now().Round(0)}
	if boot == s.Boot {
		// The kernel killed the program when its supervisor died, but the program's children may still be running.
		left := group{dirs: s.Cgroups}
		left.kill()
		left.remove() // This fails if processes are still exiting, in which case Driver.Remove deletes the group later.
	} else {
		x.Message = ""
		x.KilledBy = reason.Rebooted
	}
	root, err := os.OpenRoot(dir)
	if err != nil {
		return nil, fmt.Errorf("failed to open run directory: %w", err)
	}
	defer root.Close()
	d.recordingExit.Lock()
	defer d.recordingExit.Unlock()
	return x, writeJSON(root, exitFile, x)
}

// shutDown calls Isolation.Shutdown, if there is a sandbox.
func (d *Driver) shutDown(ctx context.Context, h driver.Handle) bool {
	home, ok := d.archive.Dir(h.Key.Allocation)
	return ok && d.isolation != nil && d.isolation.Shutdown(ctx, runDir(home, h.Key.Restarts))
}
