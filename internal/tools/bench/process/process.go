// Package process starts a scenario's child processes and reads their resource usage. Child processes never outlive the
// benchmark, even if it crashes.
package process

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"syscall"
	"time"
)

// Process is a child process. Its methods are not safe for concurrent use.
type Process struct {
	cmd    *exec.Cmd
	log    *os.File
	exited chan struct{} // closed after the process has exited
	err    error         // err is the result of cmd.Wait. It is only valid after the process has exited.
}

// Start runs a program and appends its output to the file at logPath. If prepare is not nil, it is called first to
// customize the command, for example to redirect stdout. The child receives SIGKILL when this process exits for any
// reason.
func Start(program string, args []string, logPath string, prepare func(*exec.Cmd)) (*Process, error) {
	log, err := os.OpenFile(logPath, os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o644)
	if err != nil {
		return nil, fmt.Errorf("failed to open the log of %s: %w", program, err)
	}
	p := &Process{cmd: exec.Command(program, args...), log: log, exited: make(chan struct{})}
	p.cmd.Stdout, p.cmd.Stderr = log, log
	// Setpgid puts the child in its own process group, so that Ctrl-C doesn't stop it before we have read its resource
	// usage.
	p.cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL, Setpgid: true}
	if prepare != nil {
		prepare(p.cmd)
	}
	started := make(chan error)
	go func() {
		// Linux sends Pdeathsig when the thread that started the child exits. Keep the thread until the child has
		// exited, or code that discards its thread could get it, as the edge's supervisor does.
		runtime.LockOSThread()
		defer runtime.UnlockOSThread()
		err := p.cmd.Start()
		started <- err
		if err == nil {
			p.err = p.cmd.Wait()
			close(p.exited)
		}
	}()
	if err := <-started; err != nil {
		return nil, errors.Join(fmt.Errorf("failed to start %s: %w", program, err), log.Close())
	}
	return p, nil
}

// PID returns the process ID.
func (p *Process) PID() int { return p.cmd.Process.Pid }

// Exited returns a channel that is closed when the process has exited. Err then returns the reason.
func (p *Process) Exited() <-chan struct{} { return p.exited }

// Err returns the exit error, including the tail of the log. It must not be called until the process has exited.
func (p *Process) Err() error {
	if p.err == nil {
		return nil
	}
	return p.exitError()
}

// Died is for a process that should still run. It returns nil if it does, and otherwise why it exited and the tail of
// its log. It waits for a moment, because a process closes its sockets before its exit is reported.
func (p *Process) Died() error {
	select {
	case <-p.exited:
		return p.exitError()
	case <-time.After(50 * time.Millisecond):
		return nil
	}
}

func (p *Process) exitError() error {
	return fmt.Errorf("%s (process %d) exited: %s. Last lines of %s:\n%s", p.cmd.Path, p.PID(), p.cmd.ProcessState,
		p.log.Name(), Tail(p.log.Name()))
}

// Tail returns the last 4 KiB of a log file, or "" if it cannot be read.
func Tail(path string) string {
	const maxBytes = 4 << 10
	b, err := os.ReadFile(path)
	if err != nil {
		return ""
	}
	return string(b[max(0, len(b)-maxBytes):])
}

// Kill sends SIGKILL and waits for the process to exit.
func (p *Process) Kill() error {
	err := p.cmd.Process.Signal(syscall.SIGKILL)
	if errors.Is(err, os.ErrProcessDone) {
		err = nil
	}
	<-p.exited // No timeout is needed, because a process cannot ignore SIGKILL.
	return errors.Join(err, p.log.Close())
}

// Stop interrupts the process and returns its exit error. If ctx is done first, the process is killed.
func (p *Process) Stop(ctx context.Context) error {
	err := p.cmd.Process.Signal(os.Interrupt)
	if err != nil && !errors.Is(err, os.ErrProcessDone) {
		return errors.Join(err, p.Kill())
	}
	select {
	case <-p.exited:
		return errors.Join(p.Err(), p.log.Close())
	case <-ctx.Done():
		return errors.Join(fmt.Errorf("process %d did not exit in time: %w", p.PID(), ctx.Err()), p.Kill())
	}
}
