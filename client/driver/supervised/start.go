package supervised

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"time"

	"cube/client/driver"
	"cube/client/driver/cgroup"
	"cube/internal/lib/dirtree"
	"cube/internal/lib/watchdog"
	"cube/internal/model"
)

const (
	// startTimeout is how long a supervisor may stay silent. It needs only milliseconds on an idle machine, and closes
	// its pipe if it dies, so this only ends one that hangs.
	startTimeout = 10 * time.Minute
	// abortTimeout is how long to wait for a supervisor to exit after the abort signal.
	abortTimeout = 10 * time.Second
)

// Start starts a supervisor, which starts the program; see driver.Driver.
func (d *Driver) Start(ctx context.Context, c *driver.Config, _ driver.Progress) (driver.Handle, time.Time, error) {
	unlock, err := d.locks.Lock(ctx, c.Key)
	if err != nil {
		return driver.Handle{}, time.Time{}, err
	}
	defer unlock()
	if err := ctx.Err(); err != nil {
		return driver.Handle{}, time.Time{}, fmt.Errorf("failed to start %s: %w", c.Command, err)
	}
	s, err := d.start(ctx, c)
	if err != nil {
		return driver.Handle{}, time.Time{}, err
	}
	h := driver.Handle{Key: c.Key, Data: s.data()}
	d.notifyWatchers(h)
	return h, s.StartedAt, nil
}

func (d *Driver) start(ctx context.Context, c *driver.Config) (*Run, error) {
	if d.disabled {
		return nil, startError(true, errDisabled)
	}
	if c.Key.Part != "" {
		// This should never happen, because task validation rejects sidecars and hooks for this driver.
		return nil, startError(true,
			fmt.Errorf("the %s driver does not support sidecars or hooks, got %q", d.Name(), c.Key.Part))
	}
	if err := d.archive.Register(c.Key.Allocation, c.Dir); err != nil {
		return nil, startError(false, err)
	}
	dir := runDir(c.Dir, c.Key.Restarts)
	have, err := readState(dir)
	if err != nil {
		d.log.Warn("instance state files are corrupt; recreating the run directory", "dir", dir, "error", err)
	}
	if have != nil && have.Labels == labelsOf(c) {
		return have, nil
	}
	if have != nil {
		d.log.Info("run directory belongs to another instance; recreating the directory", "dir", dir)
		if _, err := d.Stop(ctx, driver.Handle{Key: c.Key, Data: have.data()}, "SIGKILL", 0); err != nil {
			return nil, startError(false, fmt.Errorf("failed to stop existing process: %w", err))
		}
	}
	if err := dirtree.Remove(dir); err != nil {
		return nil, startError(false, fmt.Errorf("failed to clear run directory: %w", err))
	}
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, startError(false, fmt.Errorf("failed to create run directory: %w", err))
	}
	made, err := d.startSupervisor(ctx, dir, c)
	if err != nil {
		groupNamed(cgroup.Root, d.RunName(c.Key)).destroy() // in case the supervisor was killed
		return nil, errors.Join(err, dirtree.Remove(dir))
	}
	return made, nil
}

// prepare returns the supervisor's spec, or a driver.StartError.
func (d *Driver) prepare(ctx context.Context, dir string, c *driver.Config) (target *Spec, err error) {
	target = &Spec{Labels: labelsOf(c), Name: d.RunName(c.Key), Resources: c.Resources, LogSize: d.logSize,
		Logs: logFiles}
	if d.isolation != nil {
		err = d.isolation.Prepare(ctx, dir, c, target)
	} else {
		err = prepareOnHost(c, target)
	}
	if _, classified := errors.AsType[*driver.StartError](err); err != nil && !classified {
		err = startError(true, err)
	}
	return target, err
}

// startSupervisor starts a supervisor and waits for its report. On error, the supervisor is guaranteed to have exited.
func (d *Driver) startSupervisor(ctx context.Context, dir string, c *driver.Config) (*Run, error) {
	target, err := d.prepare(ctx, dir, c)
	if err != nil {
		return nil, err
	}
	if err := c.Turn().Take(ctx); err != nil {
		return nil, fmt.Errorf("failed to start %s: %w", c.Command, err)
	}
	in, err := json.Marshal(target)
	if err != nil {
		return nil, startError(false, fmt.Errorf("failed to encode supervisor configuration: %w", err))
	}
	log, err := os.OpenFile(filepath.Join(dir, errorFile), os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o600)
	if err != nil {
		return nil, startError(false, fmt.Errorf("failed to create supervisor log: %w", err))
	}
	defer log.Close()
	command := d.superviseCommand(target.Env["PATH"], dir)
	command.Stderr = log
	var resp startReport
	text, writeErr, err := Exchange(ctx, command, in, func(input, reports *os.File) {
		command.Stdin, command.ExtraFiles = input, []*os.File{reports} // the first extra file becomes reportFD
	})
	switch {
	case command.Process == nil:
		return nil, startError(false, err)
	case err != nil:
		err = fmt.Errorf("failed to read supervisor report: %w", err)
	case len(text) == 0:
		err = errors.Join(errors.New("the supervisor exited without reporting a result"), writeErr)
	default:
		err = json.Unmarshal(text, &resp)
	}
	if err == nil && resp.Error == "" {
		// Don't wait for the supervisor. The driver reaps it later, after it has exited.
		return &resp.State, command.Process.Release()
	}
	if err == nil {
		_, _ = command.Process.Wait() // the supervisor exits after reporting an error
		return nil, startError(resp.Permanent, errors.New(resp.Error))
	}
	d.endSupervisor(command.Process)
	if ctx.Err() != nil {
		return nil, fmt.Errorf("failed to start %s: %w", c.Command, ctx.Err())
	}
	if text, _ := os.ReadFile(filepath.Join(dir, errorFile)); len(text) > 0 {
		err = fmt.Errorf("%w: supervisor log: %q", err, LastLine(text))
	}
	return nil, startError(false, err)
}

// superviseCommand returns a command that runs the current executable as `EXECUTABLE supervise MODE`. The process runs
// in its own session so that it survives when the agent's session ends. This also makes it possible to signal the
// process and its children together.
func (d *Driver) superviseCommand(path, mode string) *exec.Cmd {
	return &exec.Cmd{
		Path: d.executable, Args: []string{d.executable, "supervise", mode}, Env: []string{"PATH=" + path}, Dir: "/",
		SysProcAttr: &syscall.SysProcAttr{Setsid: true},
	}
}

// Exchange starts a command, writes data to one pipe, and reads a line or EOF from another. It gives up after
// startTimeout or when ctx is done. The attach callback connects the pipes to the command. Errors from sending the data
// are returned separately in writeErr. After an error, the command may still be running unless command.Process is nil.
func Exchange(
	ctx context.Context, command *exec.Cmd, data []byte, attach func(input, reports *os.File),
) (text []byte, writeErr, err error) {
	input, sender, err := os.Pipe()
	if err != nil {
		return nil, nil, fmt.Errorf("failed to create pipe: %w", err)
	}
	defer closeAll(input, sender)
	reader, reports, err := os.Pipe()
	if err != nil {
		return nil, nil, fmt.Errorf("failed to create pipe: %w", err)
	}
	// If we give up early, the pipe is closed before the supervisor can send its report. The supervisor responds to the
	// failed write by killing the program.
	defer closeAll(reader, reports)
	attach(input, reports)
	if err := command.Start(); err != nil {
		return nil, nil, fmt.Errorf("failed to start %s: %w", command.Path, err)
	}
	closeAll(input, reports)
	ctx, cancel := watchdog.WithTimeout(ctx, startTimeout)
	defer cancel()
	stop := context.AfterFunc(ctx, func() {
		_ = sender.SetWriteDeadline(time.Unix(1, 0))
		_ = reader.SetReadDeadline(time.Unix(1, 0))
	})
	defer stop()
	_, writeErr = sender.Write(data)
	sender.Close()
	text, err = bufio.NewReader(io.LimitReader(reader, 1<<20)).ReadBytes('\n')
	if errors.Is(err, io.EOF) {
		err = nil
	}
	return text, writeErr, err
}

// endSupervisor terminates a supervisor and any program it has started.
func (d *Driver) endSupervisor(p *os.Process) {
	_ = p.Signal(abortSignal)
	killTimer := watchdog.AfterFunc(abortTimeout, func() { _ = p.Kill() })
	defer killTimer.Stop()
	if _, err := p.Wait(); err != nil && !errors.Is(err, syscall.ECHILD) {
		d.log.Warn("failed to stop supervisor", "pid", p.Pid, "error", err)
	}
}

func startError(permanent bool, err error) error {
	return &driver.StartError{Failure: model.FailureStart, Permanent: permanent, Err: err}
}

// LastLine returns the last line of text that isn't blank.
func LastLine(text []byte) string {
	lines := bytes.Split(bytes.TrimSpace(text), []byte("\n"))
	return string(lines[len(lines)-1])
}
