// Package driver defines how clients run instances. The implementations are docker, raw_exec and fake, each in its own
// package. Package drivertest tests that all of them follow this contract.
package driver

import (
	"context"
	"io"
	"time"

	"cube/api"
)

// Owner identifies the client that owns an instance. Several clients can share an engine, so drivers only see the
// instances of their own owner.
type Owner struct {
	ClusterID string
	NodeID    string
}

// Key identifies one run of an allocation. Each restart creates a new instance with Restarts incremented by one. A
// sidecar or hook is a separate instance: Part is its name, Of is the Restarts value of its main instance, and Restarts
// counts its own restarts.
type Key struct {
	Allocation api.ID
	Restarts   uint32
	Of         uint32 `json:",omitempty"` // only set together with Part
	Part       string `json:",omitempty"` // "" for the main instance
}

// Run returns a number that increases with each run of an allocation, or of one of its sidecars or hooks.
func (k Key) Run() uint64 { return uint64(k.Of)<<32 | uint64(k.Restarts) }

// Config contains everything that a driver needs to start an instance. All ${...} references have already been
// replaced.
type Config struct {
	Owner   Owner
	Key     Key
	ID      string // the user-facing allocation ID; used for names and labels
	Job     string
	Task    string
	Slot    uint32
	Version uint64
	Image   string
	Command string
	Args    []string
	Env     map[string]string // the task's environment plus the CUBE_* variables
	User    string
	WorkDir string
	Network
	Devices   []Device
	Volumes   []Volume
	Resources api.Resources
	Options   map[string]any // the task's config block, already validated by CheckOptions
	Dir       string         // the allocation's directory on the node, which already exists
	// Images must be on the node before the instance starts. In addition to Image, a main instance lists the images of
	// its sidecars and poststops, so that a missing one fails the deployment immediately.
	Images []ImageUse
}

// Network describes how an instance can be reached.
type Network struct {
	Address string // the node's address, on which the ports are published
	Alias   string // second address for the ports, or ""; see api.Node.LoopbackAlias
	Ports   []api.PortBinding
	// NetworkOf makes a sidecar or hook share the network of a running instance. It is the Data field of that
	// instance's handle. If it is "", the instance gets its own network.
	NetworkOf string
}

// Device is one of the node's devices, assigned to the instance.
type Device struct {
	api.DeviceClaim
	Vendor string // "nvidia" if NVIDIA's toolkit adds the device to containers by its ID
	Path   string // the device file on the node, such as /dev/kvm; "" if there is none
}

// Volume is a directory on the node that is available to the instance.
type Volume struct {
	Name        string
	Path        string // path on the host
	Destination string // mount point inside the container
	ReadOnly    bool
}

// Handle identifies an instance to its driver, even after an agent restart. Clients save handles in their state file.
type Handle struct {
	Key Key
	// Data is set by the driver. It contains a container ID, or process IDs with their start times.
	Data string
}

// Instance describes an instance that a driver has found.
type Instance struct {
	Handle    Handle
	Job, Task string
	Version   uint64
	Running   bool
	StartedAt time.Time
	Exit      *Exit // nil if the instance is running or if its result is unknown
}

// Exit describes how an instance ended.
type Exit struct {
	Code       int
	Signal     int // the signal that ended the instance, or 0
	OOM        bool
	Message    string // optional one-line description
	FinishedAt time.Time
	// Interrupted means that the instance was told to stop, either by Cube or externally, and then exited with code 0.
	// Its work may be unfinished. Drivers that cannot detect this never set it.
	Interrupted bool
}

// Usage is the resource usage of an instance and its child processes.
type Usage struct {
	CPU    time.Duration // total CPU time since the start
	Memory int64         // bytes currently in use, excluding file caches that the kernel can drop
	At     time.Time     // time of the measurement
}

// Progress is a callback for user-facing startup messages, such as "pulling redis:7: 12 of 40 MiB".
type Progress func(message string)

// StartError tells the client why an instance failed to start.
type StartError struct {
	Failure api.Failure // FailureStart, FailurePortTaken or FailureImage
	Port    int         // the host port; only set with FailurePortTaken
	// Permanent indicates that the start will keep failing until the task or the node changes. The client still
	// retries, but waits for the restart policy's max_delay.
	Permanent bool
	Err       error
}

func (e *StartError) Error() string { return e.Err.Error() }
func (e *StartError) Unwrap() error { return e.Err }

// Driver runs instances. All methods are safe for concurrent use, and calls for different instances do not wait for
// each other. Every method returns when its context is done. If the engine is unresponsive, the driver's own timeouts
// ensure that no call blocks forever.
type Driver interface {
	// Name returns the driver's name in task files.
	Name() string
	// Fingerprint reports whether the driver works on this node and, if it does not, what is wrong.
	Fingerprint(ctx context.Context) api.DriverInfo
	// CheckOptions validates a task's config block. It does no I/O.
	CheckOptions(options map[string]any) error
	// Start starts an instance and returns once it is running. Start is idempotent: if there already is an instance
	// with the same key, it is adopted if its owner, job, task and version match, and replaced otherwise. A failed
	// Start leaves nothing behind.
	Start(ctx context.Context, c *Config, progress Progress) (Handle, time.Time, error)
	// Stop sends the signal and kills the instance after the timeout. If signal is "", the driver uses the signal
	// defined by the image, or SIGTERM. Stop returns nil once the instance has ended, or if the instance does not
	// exist.
	Stop(ctx context.Context, h Handle, signal string, timeout time.Duration) error
	// Remove deletes an instance that has ended. The last part of its output is saved for Logs. Removing an instance
	// that does not exist is not an error.
	Remove(ctx context.Context, h Handle) error
	// List returns all instances of the owner, including those that have ended.
	List(ctx context.Context) ([]Instance, error)
	// Watch invokes the callback whenever one of the owner's instances exits, including instances that had already
	// exited. An instance may be reported more than once, and the callback must not block. Watch runs until ctx is done
	// and must not start a goroutine per instance.
	Watch(ctx context.Context, ended func(Handle, Exit)) error
	// Logs streams the output of an allocation's instances, oldest first, starting with the saved output of removed
	// instances. r.Part selects a sidecar or hook. If output is deleted before the reader gets to it, the stream
	// contains api.LogGap.
	Logs(ctx context.Context, allocation api.ID, r api.LogRequest) (io.ReadCloser, error)
	// Usage returns the current resource usage of a running instance. It returns CodeConflict if the instance is not
	// running, and CodeNotSupported if this node cannot measure usage.
	Usage(ctx context.Context, h Handle) (Usage, error)
	// Exec runs a command in a running instance. It returns the exit code after the command has exited and all of its
	// output has been written. If the command was terminated by a signal, the code is 128 plus the signal number.
	//
	// When ctx is done or the instance ends, the command and its child processes are killed. If ctx is done, Exec
	// returns the context's error. If the command could not be started, Exec returns an error with the code
	// ExecNotFound or ExecNotRunnable. With any other error, the code is -1. If the instance is not running, the error
	// is CodeConflict.
	Exec(ctx context.Context, h Handle, r *ExecRequest) (code int, err error)
	// Close releases the driver's resources. Instances keep running.
	Close() error
}
