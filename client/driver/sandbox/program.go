package sandbox

import (
	"context"

	"cube/api"
	"cube/client/driver"
)

// HomeDir is a sandbox's private writable directory, and the default working directory. It is on the node's disk, and
// each run starts with a new one.
const HomeDir = "/home/task"

// Program is what distinguishes one sandboxed driver from another. Its methods must be safe for concurrent use.
type Program interface {
	// Name returns the name of the driver in task files.
	Name() string
	// Fingerprint reports whether the node has what the program needs, apart from the sandbox.
	Fingerprint(ctx context.Context) api.DriverInfo
	// Command returns what to run for an instance, and must not modify c. It may put files in home, the path of HomeDir
	// on the node. These are then given to the sandbox's user, as are its files in the writable volumes that Cube
	// manages. An error is permanent unless it is a driver.StartError that says otherwise.
	Command(ctx context.Context, c *driver.Config, home string) (*Command, error)
}

// Guest is a Program that runs a virtual machine. The driver refuses to run commands in it or to copy its files.
type Guest interface {
	Program
	// Shutdown asks the guest to stop, and may wait until it has. If it fails, the driver sends the stop signal.
	// The instance may have been started by an earlier agent. It controls the files in home, so don't follow links.
	Shutdown(ctx context.Context, home string) error
}

// Command describes the process in a sandbox. Every sandbox also has the node's /usr and the instance's volumes.
type Command struct {
	Args    []string          // the program and its arguments; the program is looked up in the sandbox's PATH
	Env     map[string]string // defaults for the task's environment
	Mounts  []string          // files and directories of the node to mount read-only at the same path, if they exist
	Devices []string          // device files of the node, such as /dev/kvm
}

// Exec is the Program of the exec driver. It runs the task's own command.
type Exec struct{}

// Name implements Program.
func (Exec) Name() string { return "exec" }

// Fingerprint implements Program.
func (Exec) Fingerprint(ctx context.Context) api.DriverInfo {
	return api.DriverInfo{Detected: true, Healthy: true, Attributes: map[string]string{"runc": runcVersion(ctx)}}
}

// Command implements Program.
func (Exec) Command(_ context.Context, c *driver.Config, _ string) (*Command, error) {
	return &Command{Args: append([]string{c.Command}, c.Args...)}, nil
}
