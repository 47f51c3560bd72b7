// Package supervised runs instances as processes on the node. By itself, it is the raw_exec driver, which isolates
// nothing. Package sandbox adds an Isolation.
//
// Each program runs as the child of a supervisor process, which saves its output and records its exit status. This
// allows instances to survive an agent restart. A run's state lives in the allocation directory and in /proc.
package supervised

import (
	"context"
	"errors"
	"fmt"
	"os"
	"sync"

	"github.com/hashicorp/go-hclog"
	"golang.org/x/sys/unix"

	"cube/api"
	"cube/client/driver"
	"cube/client/driver/cgroup"
	"cube/client/driver/transcript"
	"cube/internal/model"
)

// Name is the name of this driver in task files.
const Name = "raw_exec"

var errDisabled = errors.New("the driver is no longer enabled in the node's configuration")

// Config configures New.
type Config struct {
	Owner driver.Owner
	// Dir contains links to the allocations' directories. It must not be shared with another driver.
	Dir string
	// Disabled makes the driver look after its existing instances, but start none.
	Disabled bool
	// Executable is the supervisor binary. It must call Supervise when invoked as `EXECUTABLE supervise DIRECTORY`. It
	// defaults to the current executable.
	Executable string
	Isolation  Isolation // nil for raw_exec
	Logger     hclog.Logger
}

// Driver is the raw_exec driver or a sandboxed one. Create it with New.
type Driver struct {
	owner      driver.Owner
	text       model.IDText
	executable string
	disabled   bool
	archive    *transcript.Archive
	log        hclog.Logger
	locks      driver.Locks

	isolation Isolation // nil for raw_exec

	logSize int // logSize defaults to logFileBytes. Tests override it.

	mu       sync.Mutex
	watchers map[*watcher]bool // guarded by mu

	recordingExit sync.Mutex // held while exitOf writes, because several calls can find the same dead supervisor
}

var _ driver.Driver = (*Driver)(nil)

func New(c Config) (*Driver, error) {
	archive, err := transcript.OpenArchive(c.Dir)
	if err != nil {
		return nil, err
	}
	executable := c.Executable
	if executable == "" {
		executable, err = os.Executable()
		if err != nil {
			return nil, fmt.Errorf("failed to find the agent executable (needed to supervise instances): %w", err)
		}
	}
	log := c.Logger
	if log == nil {
		log = hclog.NewNullLogger()
	}
	return &Driver{
		owner: c.Owner, text: model.NewIDText(c.Owner.ClusterID), executable: executable, archive: archive, log: log,
		disabled: c.Disabled, isolation: c.Isolation, logSize: logFileBytes, watchers: map[*watcher]bool{},
	}, nil
}

// Name implements driver.Driver.
func (d *Driver) Name() string {
	if d.isolation != nil {
		return d.isolation.Name()
	}
	return Name
}

// Executable returns Config.Executable, or its default.
func (d *Driver) Executable() string { return d.executable }

// RunName returns a name for a run that is unique on the host.
func (d *Driver) RunName(k driver.Key) string {
	return fmt.Sprintf("%s-%d", d.text.Format(k.Allocation), k.Restarts)
}

// CheckOptions validates a task's config block.
func (d *Driver) CheckOptions(options map[string]any) error {
	return api.CheckOptions(d.Name(), options)
}

// Fingerprint reports whether the machine can run instances. The cgroup attribute is v1, v2 or none. Without cgroups,
// CPU and memory limits are not enforced.
func (d *Driver) Fingerprint(ctx context.Context) api.DriverInfo {
	if d.disabled {
		return api.DriverInfo{Reason: errDisabled.Error()}
	}
	cgroup := CgroupVersion(cgroup.Root)
	if cgroup == "" {
		cgroup = "none"
	}
	info := api.DriverInfo{Detected: true, Attributes: map[string]string{"cgroup": cgroup}}
	fd, err := unix.PidfdOpen(os.Getpid(), 0)
	if err != nil {
		info.Reason = "the kernel does not support pidfd_open: " + d.Name() + " requires Linux 5.4 or later"
		return info
	}
	unix.Close(fd)
	if _, err := os.Stat(d.executable); err != nil {
		info.Reason = fmt.Sprintf("the agent's executable is missing: %v. Restart the agent", err)
		return info
	}
	if d.isolation != nil {
		return d.isolation.Fingerprint(ctx)
	}
	info.Healthy = true
	return info
}

// Close does nothing. Instances keep running.
func (d *Driver) Close() error { return nil }
