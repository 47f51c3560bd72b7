package supervised

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"cube/api"
	"cube/client/driver"
	"cube/internal/lib/priority"
)

// Exec runs a command in the instance's environment; see driver.Driver. It re-executes the Cube binary, which joins the
// instance's cgroup and then execs the command. The agent must not enter the group itself, not even with one thread,
// because everything in the group is killed when the instance ends.
func (d *Driver) Exec(ctx context.Context, h driver.Handle, r *driver.ExecRequest) (int, error) {
	if r.Stdin != nil {
		defer r.Stdin.Close()
	}
	if r.User != "" {
		return -1, api.Errorf(api.CodeNotSupported, "only the docker driver can run a command as another user")
	}
	run, program, err := d.running(h)
	if err != nil {
		return -1, err
	}
	defer program.close()
	env, err := environmentOf(run)
	if err != nil {
		return -1, err
	}
	target := &ExecSpec{
		Program: run.Program, Cgroups: run.Cgroups, User: run.User, Groups: run.Groups,
		Command: r.Command, TTY: r.TTY, Env: merge(env, r.Env), WorkDir: run.WorkDir,
	}
	if r.WorkDir != "" {
		target.WorkDir = r.WorkDir
	}
	s, ends, err := openStreams(r)
	if err != nil {
		return -1, err
	}
	var command *exec.Cmd
	send := SignalGroup
	launched := func() {}
	if r.Launching != nil {
		launched = r.Launching()
	}
	if d.isolation != nil {
		send = d.isolation.SignalCommand
		command, err = d.isolation.Enter(ctx, run, target, []*os.File{ends.stdin, ends.stdout, ends.stderr})
	} else {
		command, err = d.enter(ctx, target, ends)
	}
	launched()
	ends.close()
	if err != nil {
		s.close()
		return d.execFailed(h, run, err)
	}
	return s.run(ctx, command, program, send)
}

// SignalGroup signals a process group.
func SignalGroup(leader int, s syscall.Signal) { _ = unix.Kill(-leader, s) } // fails if the group is gone

// execFailed converts a command's startup error into Exec's return values.
func (d *Driver) execFailed(h driver.Handle, run *Run, err error) (int, error) {
	var refused *ExecError
	if !errors.As(err, &refused) {
		return -1, err
	}
	if now, ok := identify(run.Program.PID); !ok || now != run.Program {
		return -1, d.notRunning(h)
	}
	if refused.Code < 0 {
		return -1, err
	}
	return refused.Code, api.Errorf(api.CodeInvalid, "%w", err)
}

// Running returns the state of an instance, or an error unless its program is running.
func (d *Driver) Running(h driver.Handle) (*Run, error) {
	run, program, err := d.running(h)
	if err == nil {
		program.close()
	}
	return run, err
}

// running returns the state of a running instance and a handle to its main process.
func (d *Driver) running(h driver.Handle) (*Run, *process, error) {
	home, ok := d.archive.Dir(h.Key.Allocation)
	if !ok {
		return nil, nil, d.notRunning(h)
	}
	run, err := readState(runDir(home, h.Key.Restarts))
	if err != nil {
		return nil, nil, err
	}
	if run == nil || run.data() != h.Data {
		return nil, nil, d.notRunning(h)
	}
	boot, err := BootID()
	if err != nil {
		return nil, nil, err
	}
	if boot != run.Boot {
		return nil, nil, d.notRunning(h)
	}
	program, err := run.Program.open()
	if err != nil {
		return nil, nil, err
	}
	if program == nil {
		return nil, nil, d.notRunning(h)
	}
	return run, program, nil
}

// environmentOf returns the initial environment of a run's program. The environment is never persisted because it may
// contain secrets.
func environmentOf(run *Run) (map[string]string, error) {
	file := fmt.Sprintf("/proc/%d/environ", run.Program.PID)
	if run.EnvFD != 0 {
		file = fmt.Sprintf("/proc/%d/fd/%d", run.Supervisor.PID, run.EnvFD)
	}
	text, err := os.ReadFile(file)
	if err != nil {
		return nil, fmt.Errorf("failed to read instance environment: %w", err)
	}
	env := map[string]string{}
	for v := range strings.SplitSeq(strings.TrimRight(string(text), "\x00"), "\x00") {
		if k, value, ok := strings.Cut(v, "="); ok {
			env[k] = value
		}
	}
	return env, nil
}

func merge(env, more map[string]string) map[string]string {
	maps.Copy(env, more)
	return env
}

// enter starts the command and waits until it is running.
func (d *Driver) enter(ctx context.Context, target *ExecSpec, ends *childEnds) (*exec.Cmd, error) {
	in, err := json.Marshal(target)
	if err != nil {
		return nil, fmt.Errorf("failed to send command: %w", err)
	}
	command := d.superviseCommand(target.Env["PATH"], enterFlag)
	command.Stdin = ends.stdin
	command.Stdout = ends.stdout
	command.Stderr = ends.stderr
	command.SysProcAttr.Setctty = target.TTY
	text, writeErr, err := Exchange(ctx, command, in, func(input, reports *os.File) {
		command.ExtraFiles = []*os.File{input, reports}
	})
	if command.Process == nil {
		return nil, err
	}
	switch {
	case ctx.Err() != nil:
		err = ctx.Err()
	case err != nil:
		err = fmt.Errorf("failed to confirm that the command started: %w", err)
	case writeErr != nil && len(text) == 0:
		err = fmt.Errorf("failed to send command: %w", writeErr)
	}
	if err == nil && len(text) == 0 {
		return command, nil // a successful exec closes the pipe without writing to it
	}
	var refused ExecError
	if err == nil {
		err = json.Unmarshal(text, &refused)
		if err == nil {
			err = &refused
		}
	}
	_ = command.Process.Kill()
	_ = command.Wait() // Reap the process. Its exit status can be ignored because err already describes the failure.
	return nil, err
}

// run copies input and output until the command exits, then returns its exit code.
func (s *streams) run(ctx context.Context, command *exec.Cmd, program *process,
	send func(pid int, s syscall.Signal)) (int, error) {
	defer s.close()
	callCtx, cancel := context.WithCancelCause(ctx)
	pid := command.Process.Pid
	s.begin(cancel)
	s.all.Go(func() {
		if program.await(callCtx) == nil {
			cancel(errInstanceEnded)
		}
	})
	done := make(chan error, 1)
	s.all.Go(func() { done <- awaitChild(pid) })

	signals, sizes, canceled := s.r.Signals, s.r.Resize, callCtx.Done()
	var failed error
	var killAgain <-chan time.Time
	for running := true; running; {
		select {
		case failed = <-done:
			running = false
		case <-canceled:
			canceled = nil
			send(pid, unix.SIGKILL) // This is safe because the PID cannot be reused until we reap the child.
			killAgain = time.After(time.Second)
		case <-killAgain: // In a sandbox, the first signal only ends the command, and not its parent.
			send(pid, unix.SIGKILL)
		case n, ok := <-signals:
			if !ok {
				signals = nil
				continue
			}
			send(pid, n)
		case size, ok := <-sizes:
			if !ok {
				sizes = nil
				continue
			}
			s.resize(size)
		}
	}
	cause := context.Cause(callCtx)
	s.finish()
	cancel(nil)
	s.all.Wait()
	err := command.Wait()
	switch {
	case failed != nil:
		return -1, failed
	case ctx.Err() != nil:
		return -1, ctx.Err()
	case cause != nil && !errors.Is(cause, errInstanceEnded):
		return -1, cause
	case command.ProcessState == nil:
		return -1, fmt.Errorf("failed to wait for the command: %w", err)
	}
	status := command.ProcessState.Sys().(syscall.WaitStatus)
	if status.Signaled() {
		return 128 + int(status.Signal()), nil
	}
	return status.ExitStatus(), nil
}

// errInstanceEnded is the cancellation cause used when a command is killed because its instance exited.
var errInstanceEnded = errors.New("the instance has exited")

// awaitChild blocks until the given child process exits. It does not reap the child, so the PID cannot be reused yet.
func awaitChild(pid int) error {
	child, err := openProcess(pid)
	if err != nil {
		return err
	}
	defer child.close()
	return child.await(context.Background())
}

// ExecError explains why a command did not start. Code is the exit code that Exec returns.
type ExecError struct {
	Code int
	Text string
}

func (e *ExecError) Error() string { return e.Text }

// ExecSpec describes a command and where to run it. It is sent through a pipe instead of as arguments, because the
// environment can contain secrets.
type ExecSpec struct {
	// Program is the instance's main process. After joining the cgroup, the helper checks that this process is still
	// running. This guarantees that the command will be killed along with the instance.
	Program identity
	Cgroups []string
	User    string
	Groups  []uint32
	WorkDir string
	Env     map[string]string
	Command []string
	TTY     bool
}

// enterFlag makes `cube supervise` run a command in an instance.
const enterFlag = "-enter"

// execCommand replaces the current process with the command. It returns only on failure.
func execCommand(in io.Reader) *ExecError {
	var e ExecSpec
	if err := json.NewDecoder(in).Decode(&e); err != nil {
		return &ExecError{-1, fmt.Sprintf("failed to read command: %v", err)}
	}
	fail := func(code int, err error) *ExecError { return &ExecError{code, err.Error()} }
	for _, dir := range e.Cgroups {
		if err := joinGroup(dir); err != nil {
			return fail(-1, err)
		}
	}
	if now, ok := identify(e.Program.PID); !ok || now != e.Program {
		return fail(-1, errInstanceEnded)
	}
	SetFileLimit()
	_ = priority.SetScore(os.Getpid(), priority.Score(e.Program.PID)) // Giving up protection needs no privilege.
	credential, err := credentialOf(e.User, e.Groups...)
	if err != nil {
		return fail(-1, err)
	}
	if err := becomeUser(credential, e.TTY); err != nil {
		return fail(-1, err)
	}
	path, failed := e.Locate()
	if failed != nil {
		return failed
	}
	return NotRunnable(e.Command[0], syscall.Exec(path, e.Command, Environ(e.Env)))
}

// Locate changes to the working directory, and returns the path of the command's program.
func (e *ExecSpec) Locate() (string, *ExecError) {
	if len(e.Command) == 0 {
		return "", &ExecError{driver.ExecNotFound, "no command given"}
	}
	if err := os.Chdir(e.WorkDir); err != nil {
		return "", &ExecError{driver.ExecNotRunnable, fmt.Sprint("failed to change to the working directory: ", err)}
	}
	path, err := LookPath(e.Command[0], e.Env["PATH"], e.WorkDir)
	if err != nil {
		return "", &ExecError{driver.ExecNotFound, err.Error()}
	}
	return path, nil
}

// NotRunnable explains why a file that exists couldn't be executed.
func NotRunnable(program string, err error) *ExecError {
	if errors.Is(err, syscall.ENOENT) {
		err = errors.New("its interpreter or dynamic loader is missing")
	}
	return &ExecError{driver.ExecNotRunnable, fmt.Sprintf("failed to run %s: %v", program, err)}
}

// joinGroup moves the current process and all of its threads into the cgroup at dir.
func joinGroup(dir string) error {
	f, err := os.OpenFile(dir+"/cgroup.procs", os.O_WRONLY, 0)
	if err != nil {
		return fmt.Errorf("failed to join instance cgroup: %w", err)
	}
	_, err = fmt.Fprint(f, os.Getpid())
	if err := errors.Join(err, f.Close()); err != nil {
		return fmt.Errorf("failed to join instance cgroup: %w", err)
	}
	return nil
}

// becomeUser switches this process to the given user and makes that user the owner of the terminal.
func becomeUser(c *syscall.Credential, tty bool) error {
	if c == nil {
		return nil
	}
	if tty {
		if err := unix.Fchown(0, int(c.Uid), -1); err != nil {
			return fmt.Errorf("failed to change terminal owner: %w", err)
		}
	}
	groups := make([]int, len(c.Groups))
	for i, g := range c.Groups {
		groups[i] = int(g)
	}
	err := errors.Join(syscall.Setgroups(groups), syscall.Setgid(int(c.Gid)))
	if err == nil {
		err = syscall.Setuid(int(c.Uid))
	}
	if err != nil {
		return fmt.Errorf("failed to switch to user %d: %w", c.Uid, err)
	}
	return nil
}

// enterInstance implements `cube supervise -enter`.
func enterInstance() int {
	const requestFD, reportFD = 3, 4
	unix.CloseOnExec(requestFD)
	// A successful exec closes this descriptor, which tells the driver that the command is running.
	unix.CloseOnExec(reportFD)
	reports := os.NewFile(reportFD, "report")
	failed := execCommand(os.NewFile(requestFD, "entry"))
	var text bytes.Buffer
	if err := json.NewEncoder(&text).Encode(failed); err != nil {
		return 1
	}
	_, _ = reports.Write(text.Bytes()) // this only fails if the agent has exited
	return 1
}
