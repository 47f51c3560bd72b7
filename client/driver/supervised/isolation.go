package supervised

import (
	"context"
	"os"
	"os/exec"
	"syscall"

	"golang.org/x/sys/unix"

	"cube/api"
	"cube/client/driver"
)

// Isolation is the agent's side of a sandbox. Its methods must be safe for concurrent use.
type Isolation interface {
	// Name returns the name of the driver in task files.
	Name() string
	// Fingerprint reports whether the node has what the sandbox and its program need.
	Fingerprint(ctx context.Context) api.DriverInfo
	// Prepare fills an empty run directory, and sets the command and the Sandbox in s. An error is permanent unless it
	// is a driver.StartError that says otherwise.
	Prepare(ctx context.Context, dir string, c *driver.Config, s *Spec) error
	// Enter starts a command in a running sandbox, with the given stdin, stdout and stderr. The exit code of the
	// returned process must be the command's. If the command can't run, the error is an *ExecError.
	Enter(ctx context.Context, run *Run, e *ExecSpec, streams []*os.File) (*exec.Cmd, error)
	// SignalCommand signals the command behind a process that Enter has returned.
	SignalCommand(pid int, s syscall.Signal)
	// Shutdown reports whether it has asked the program in a run directory to stop, so that it needs no signal.
	Shutdown(ctx context.Context, dir string) bool
}

// Launcher is the supervisor's side of a sandbox. It starts what Isolation.Prepare has put into dir.
type Launcher func(dir string, s *Spec, stdout, stderr *os.File) (*Launched, error)

// Launched is a program that runs below an init process.
type Launched struct {
	Init    int // a child of the supervisor, which exits with the program
	Program int // the PID on the node, or 0 if the program exited at once
	EnvFD   int // see Run.EnvFD
	// Finish is called once Init has exited. It releases what the sandbox has held, and returns the program's status.
	Finish func() unix.WaitStatus
}
