package supervised

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"os/signal"
	"runtime"
	"sync"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"cube/client/driver"
	"cube/client/driver/cgroup"
	"cube/client/driver/transcript"
)

const (
	// reportFD is the file descriptor on which the supervisor reports whether the program started.
	reportFD = 3
	// drainTimeout is how long to read output after the program and its descendants have exited. It only matters if a
	// descendant has escaped and is keeping the pipe open.
	drainTimeout = time.Second
	// abortSignal tells a supervisor to kill its program. A supervisor must outlive the agent, so it ignores the
	// agent's usual shutdown signals.
	abortSignal = syscall.SIGUSR1
)

// Supervise implements the hidden `cube supervise DIRECTORY` command used by the driver. It runs a single program to
// completion, records the result, and returns the supervisor's own exit code. Supervise takes over signal handling and
// child reaping, so it must run in a dedicated process.
//
// Exec uses `cube supervise -enter` to run a command in a running program's environment.
func Supervise(args []string, launch Launcher) int {
	if len(args) != 1 {
		fmt.Fprintln(os.Stderr, "usage: cube supervise DIRECTORY (for internal use)")
		return 2
	}
	if args[0] == enterFlag {
		return enterInstance()
	}
	// Pin this goroutine to its OS thread. The program inherits the cgroup of the thread that starts it and is killed
	// by the kernel when that thread exits.
	runtime.LockOSThread()
	// Catch these signals rather than ignoring them, because the program would inherit SIG_IGN. Everything except
	// abortSignal is discarded.
	signals := make(chan os.Signal, 8)
	signal.Notify(signals, abortSignal, syscall.SIGTERM, syscall.SIGINT, syscall.SIGHUP, syscall.SIGPIPE)
	unix.CloseOnExec(reportFD) // the driver reads until this file is closed, so the program must not inherit it
	reports := os.NewFile(reportFD, "report")
	s, err := newSupervisor(args[0], os.Stdin)
	if err == nil {
		defer s.dir.Close()
		s.launcher = launch
		err = s.start(signals)
	}
	resp := startReport{}
	if err != nil {
		var failed *driver.StartError
		resp.Error = err.Error()
		resp.Permanent = errors.As(err, &failed) && failed.Permanent
	} else {
		resp.State = s.state
	}
	reportErr := json.NewEncoder(reports).Encode(resp)
	reports.Close()
	if err != nil {
		return 1
	}
	if reportErr != nil {
		fmt.Fprintln(os.Stderr, "supervise: failed to report startup; killing the process:", reportErr)
		signals <- abortSignal
	}
	if err := s.finish(); err != nil {
		fmt.Fprintln(os.Stderr, "supervise:", err)
		return 1
	}
	return 0
}

// supervisor runs one program. All of its methods must be called on the same thread.
type supervisor struct {
	dir      *os.Root // dir remains valid even if the run's directory is renamed.
	spec     Spec
	group    group
	output   *transcript.Writer
	state    Run
	pipes    [2]*os.File // read ends of the program's stdout and stderr pipes
	readers  sync.WaitGroup
	child    int // the program, or the sandbox's init process
	launcher Launcher
	sandbox  *Launched // nil without a sandbox
}

func newSupervisor(dir string, in io.Reader) (*supervisor, error) {
	// Become a subreaper so that orphaned descendants are reparented to us. This lets us find and kill them all even
	// without cgroups.
	if err := unix.Prctl(unix.PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0); err != nil {
		return nil, fmt.Errorf("failed to become a subreaper: %w", err)
	}
	root, err := os.OpenRoot(dir)
	if err != nil {
		return nil, fmt.Errorf("failed to open run directory: %w", err)
	}
	s := &supervisor{dir: root}
	if err := json.NewDecoder(in).Decode(&s.spec); err != nil {
		return nil, errors.Join(fmt.Errorf("failed to read supervisor configuration: %w", err), root.Close())
	}
	return s, nil
}

// start starts the program. If it returns an error, nothing is left running.
func (s *supervisor) start(signals <-chan os.Signal) error {
	var err error
	s.output, err = transcript.NewWriter(s.dir, s.spec.LogSize, s.spec.Logs)
	if err != nil {
		return err
	}
	s.group, err = newGroup(cgroup.Root, s.spec.Name, s.spec.Resources)
	if err != nil {
		fmt.Fprintln(os.Stderr, "supervise: failed to apply resource limits:", err)
	}
	s.child, err = s.launch()
	if err != nil {
		s.reap(0)
		s.group.remove()
		return err
	}
	pid := s.child
	envFD := 0
	if s.sandbox != nil {
		pid = s.sandbox.Program
		envFD = s.sandbox.EnvFD
	}
	boot, err := BootID()
	program, ok := identify(pid)
	self, _ := identify(os.Getpid())
	var running *process
	if !ok {
		program = identity{PID: pid} // the program has already exited, so its start time is no longer needed
	} else if err == nil {
		running, err = program.open()
	}
	s.state = Run{
		Labels: s.spec.Labels, Boot: boot, Supervisor: self, Program: program, Sandbox: s.spec.Sandbox, EnvFD: envFD,
		Cgroups: s.group.dirs, User: s.spec.User, Groups: s.spec.Groups, WorkDir: s.spec.WorkDir,
		StartedAt: time.Now().Round(0),
	}
	if err == nil {
		err = writeJSON(s.dir, stateFile, &s.state)
	}
	if err != nil {
		s.reap(0)
		return err
	}
	if running != nil {
		go handleAbort(signals, running)
	}
	return nil
}

// handleAbort kills the program when abortSignal arrives. It runs for the lifetime of the supervisor.
func handleAbort(signals <-chan os.Signal, program *process) {
	for got := range signals {
		if got != abortSignal {
			continue
		}
		if err := program.signal(syscall.SIGKILL); err != nil {
			fmt.Fprintln(os.Stderr, "supervise: failed to kill process:", err)
		}
	}
}

// launch starts the program and begins saving its output.
func (s *supervisor) launch() (pid int, err error) {
	var ends [2]*os.File
	for i := range ends {
		s.pipes[i], ends[i], err = os.Pipe()
		if err != nil {
			return 0, fmt.Errorf("failed to create output pipe: %w", err)
		}
		defer ends[i].Close()
	}
	for i, stream := range []transcript.Stream{transcript.Stdout, transcript.Stderr} {
		s.readers.Go(func() { s.copy(stream, s.pipes[i]) })
	}
	if s.spec.Sandbox == nil {
		return s.launchOnHost(ends[0], ends[1])
	}
	s.sandbox, err = s.launcher(s.dir.Name(), &s.spec, ends[0], ends[1])
	if err == nil {
		return s.sandbox.Init, nil
	}
	if s.group.accounting().OOMKills() > 0 {
		err = fmt.Errorf("out of memory while starting (limit %d MiB)", s.spec.Resources.MemoryLimit())
		if cgroup.NodeRanOut(s.spec.Name) {
			err = errors.New("the node ran out of memory")
		}
	}
	return 0, err
}

func (s *supervisor) launchOnHost(stdout, stderr *os.File) (pid int, err error) {
	command, err := s.command()
	if err != nil {
		return 0, &driver.StartError{Permanent: true, Err: err}
	}
	command.Stdout, command.Stderr = stdout, stderr

	leave, err := s.group.enter()
	if err != nil {
		fmt.Fprintln(os.Stderr, "supervise: failed to apply resource limits:", err)
		leave = func() error { return nil }
	}
	closeGroup, err := s.group.attributes(command.SysProcAttr)
	if err == nil {
		err = s.startUnprotected(command)
		closeGroup()
	}
	if leaveErr := leave(); leaveErr != nil {
		fmt.Fprintln(os.Stderr, "supervise:", leaveErr)
	}
	if err != nil {
		// The path has already been checked, so these errors point to a problem with the file, directory or user
		// account. Retrying won't help.
		permanent := errors.Is(err, fs.ErrNotExist) || errors.Is(err, fs.ErrPermission) ||
			errors.Is(err, syscall.ENOEXEC)
		err = fmt.Errorf("failed to start %s: %w", s.spec.Command, err)
		return 0, &driver.StartError{Permanent: permanent, Err: err}
	}
	pid = command.Process.Pid
	// Release the handle, since s.reap waits for all child processes, including this one.
	return pid, command.Process.Release()
}

func (s *supervisor) command() (*exec.Cmd, error) {
	path, err := LookPath(s.spec.Command, s.spec.Env["PATH"], s.spec.WorkDir)
	if err != nil {
		return nil, err
	}
	credential, err := credentialOf(s.spec.User, s.spec.Groups...)
	if err != nil {
		return nil, err
	}
	env := Environ(s.spec.Env)
	return &exec.Cmd{
		Path: path, Args: append([]string{s.spec.Command}, s.spec.Args...), Env: env, Dir: s.spec.WorkDir,
		SysProcAttr: &syscall.SysProcAttr{Setsid: true, Pdeathsig: syscall.SIGKILL, Credential: credential},
	}, nil
}

// copy saves the program's output. If that fails, for example because the disk is full, the output is lost and the
// program keeps running.
func (s *supervisor) copy(stream transcript.Stream, from *os.File) {
	lost := false
	buffer := make([]byte, 32<<10)
	for {
		n, err := from.Read(buffer)
		if n > 0 {
			if err := s.output.Write(stream, buffer[:n]); err != nil && !lost {
				fmt.Fprintln(os.Stderr, "supervise: failed to save output:", err)
				lost = true
			}
		}
		if err != nil {
			return
		}
	}
}

// finish waits for the program and its descendants to exit, then records the exit status.
func (s *supervisor) finish() error {
	status := s.reap(s.child)
	if s.sandbox != nil {
		status = s.sandbox.Finish()
	}
	x := driver.Exit{Code: status.ExitStatus(), FinishedAt: time.Now().Round(0)}
	if status.Signaled() {
		x.Signal = int(status.Signal())
		x.Code = 128 + x.Signal // Use the same exit code convention as shells and Docker.
	}
	x.OOM = x.Signal == int(syscall.SIGKILL) && s.group.accounting().OOMKills() > survivedKills(s.dir.FS())
	x.NodeRanOut = x.OOM && cgroup.NodeRanOut(s.spec.Name)
	s.group.remove()

	for _, p := range s.pipes {
		if err := p.SetReadDeadline(time.Now().Add(drainTimeout)); err != nil {
			return fmt.Errorf("failed to read remaining output: %w", err)
		}
	}
	s.readers.Wait()
	if err := s.output.Close(); err != nil {
		fmt.Fprintln(os.Stderr, "supervise: failed to close output:", err)
	}
	return writeJSON(s.dir, exitFile, &x)
}

// reap waits for the program, then kills and reaps its descendants, which have become our children. If program is
// 0, it kills them at once.
func (s *supervisor) reap(program int) (status unix.WaitStatus) {
	ended := program == 0
	for {
		if ended {
			s.group.kill()
			for _, pid := range Children(os.Getpid()) {
				_ = unix.Kill(pid, unix.SIGKILL) // the PID cannot be reused until we have reaped this child process
			}
		}
		var one unix.WaitStatus
		pid, err := unix.Wait4(-1, &one, 0, nil)
		if errors.Is(err, unix.ECHILD) {
			return status
		}
		if pid == program {
			status, ended = one, true
		}
	}
}
