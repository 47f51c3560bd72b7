// Package driver defines the interface that clients use to run instances. It is implemented by the docker, raw_exec and
// fake packages. Package drivertest verifies that each implementation follows this contract.
package driver

import (
	"context"
	"io"
	"time"

	"cube/api"
	"cube/api/reason"
	"cube/internal/model"
)

// OpenFiles is a program's limit on open files, unless its task sets one or the machine allows fewer. It is systemd's
// default hard limit.
const OpenFiles = 1 << 19

// Owner identifies the client that owns an instance. Several clients can share an engine, so each driver sees only its
// owner's instances.
type Owner struct {
	ClusterID string
	NodeID    string
}

// Key identifies a single run of an allocation. Each restart creates a new instance and increments the Restarts field.
// Sidecars and hooks are separate instances with their own restart counts. In their keys, the Part field holds the name
// of the sidecar or hook, and the Of field holds the main instance's restart count.
type Key struct {
	Allocation api.ID
	Restarts   uint32
	Of         uint32 `json:",omitempty"` // only set for sidecars and hooks
	Part       string `json:",omitempty"` // "" for the main instance
}

// Run returns a number that increases with each run of an allocation, or of one of its sidecars or hooks.
func (k Key) Run() uint64 { return uint64(k.Of)<<32 | uint64(k.Restarts) }

// Config contains everything a driver needs to start an instance. All ${...} references have already been interpolated.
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
	Files     []File
	Resources api.Resources
	Options   map[string]any // the task's config block, already validated by CheckOptions
	Dir       string         // the allocation directory on the node; guaranteed to exist
	// KillSignal and KillTimeout are for an engine that stops the instance by itself. See Driver.Stop.
	KillSignal  string
	KillTimeout time.Duration
	// Images lists the images that must be present before the instance starts. For a main instance, the list includes
	// the sidecar and poststop images as well as its own, so that a missing image fails the deployment immediately.
	Images []ImageUse
	// ImageSource provides the images that come from the cluster's store.
	ImageSource ImageSource
	// Access determines whether the job may use the node's registry logins and private images.
	Access api.NodeAccess
	// NodeName is for messages that tell users on which machine to do something.
	NodeName string
	// NoHost is set if the job was submitted without api.CapHost, which limits its images and labels.
	NoHost bool
	// DiscardsVolumes allows VOLUMEs of the image at which nothing is mounted. Their files end with the container.
	DiscardsVolumes bool
	// ContainerName is a name that the container takes as soon as no other job or program has it. It may be empty.
	ContainerName string
	// NamesOf is the job whose tasks the instance reaches by their short names, if that is not Job.
	NamesOf string
	Console *Console // nil unless a user is attached to the instance's program
	Pacing  Turn     // may be nil; drivers use the Turn method
}

// ImageSource downloads an instance's images from the servers. Images are identified by their digests. Both methods
// block while the servers are busy or unreachable. See rpc.ImageSource for the errors.
type ImageSource interface {
	Manifest(ctx context.Context, image string) (*api.ImageManifest, error)
	OpenBlob(ctx context.Context, image, digest string) (io.ReadCloser, error)
}

// Network describes how an instance can be reached.
type Network struct {
	Address string // the node's address, on which the ports are published
	Alias   string // secondary address to publish ports on, or ""; see api.Node.LoopbackAlias
	Ports   []api.PortBinding
	UDP     []string // labels of the ports that use UDP
	Public  []string // labels of the ports that are open to everyone, on all of the machine's addresses
	// Addresses has the address on which a port is open besides the private one, by label; see api.Port.Address.
	Addresses map[string]string
	LocalOnly []string // labels of the ports that are only open on that address
	// Caller is the name of the slot that the instance calls services as, such as "0.db.web". A job that another has
	// launched uses its parent's name.
	Caller     string
	Metadata   bool       // the instance may use the cloud's metadata service
	Restricted bool       // see api.Job.RestrictsCallers
	Attachment Attachment // only for a sandbox, which has nothing but loopback without it
	// NetworkOf is the Handle.Data of the running instance whose network this sidecar or hook should join. If empty,
	// the instance gets its own network.
	NetworkOf string

	JobNetworks JobNetworks
}

// Device describes a host device assigned to the instance.
type Device struct {
	api.DeviceClaim
	Vendor string // "nvidia" if the NVIDIA toolkit attaches the device by ID
	Path   string // the device file on the node, such as /dev/kvm; "" if there is none
}

// Volume is a directory on the node that is available to the instance.
type Volume struct {
	Name        string
	Path        string // path on the host
	Destination string // mount point inside the container
	ReadOnly    bool

	Source       string // the volume's name on the node; "" for the instance's own directories
	Configured   bool   // Path comes from the node's configuration, rather than being managed by Cube.
	NonRecursive bool   // exclude file systems mounted under Path

	Subpath  string // the file or directory within Path that is mounted; tasks control all of its parts
	NoCopy   bool   // a new volume doesn't get the image's files
	Own      bool   // the job may change the volume, even if this mount is read-only
	NoWriter bool   // no task writes to the volume, so a reader's image fills it

	Scratch bool // an ephemeral disk; at a VOLUME, it gets the image's files despite NoCopy
}

// VolumeGroup is the ID of the only group that may pass through the client's data directory. A process on the host
// needs it to reach a volume as another user than the agent's. No distribution hands out this ID, and it also exists in
// a container that only has 65,536. See https://systemd.io/UIDS-GIDS.
const VolumeGroup = 65527

// File is a secret file or template that needs an owner. Drivers that run containers set the owner before the program
// starts, because only the image knows its users.
type File struct {
	Path        string // path on the host
	Destination string // path inside the container
	Owner       string // "user" or "user:group"; "" for the container's user
}

// Handle identifies an instance to its driver, even after an agent restart. Clients save handles in their state file.
type Handle struct {
	Key Key
	// Data is set by the driver. It contains a container ID, or process IDs with their start times.
	Data string
}

// Instance describes an existing instance, as reported by a driver.
type Instance struct {
	Handle    Handle
	Job, Task string
	Version   uint64
	Running   bool
	Paused    bool // see Pauser; a paused instance counts as running
	Unstarted bool // the instance was created, but its start has not finished
	StartedAt time.Time
	Exit      *Exit // nil if the instance is running or if its result is unknown
}

// Exit describes how an instance exited.
type Exit struct {
	Code       int
	Signal     int    // the signal that terminated the instance, or 0
	OOM        bool   // an out-of-memory kill caused the exit; earlier kills that the instance survived don't count
	Message    string // optional one-line description
	FinishedAt time.Time
	// Interrupted means that the instance was told to stop, either by Cube or externally, and then exited with code 0.
	// Its work may be unfinished. Drivers that cannot detect this never set it.
	Interrupted bool
	// NodeRanOut is set with OOM if the node had no memory left, although the instance was below its limit.
	NodeRanOut bool `json:",omitempty"`
	// KilledBy is set if the instance went down with its machine or its engine.
	KilledBy reason.Plain `json:",omitempty"`
}

// Usage is the resource usage of an instance and its child processes.
type Usage struct {
	CPU    time.Duration // cumulative CPU time since the instance started
	Memory int64         // bytes in use, excluding the page cache
	At     time.Time     // time of the measurement
}

// Progress is a callback for user-facing startup messages, such as "pulling redis:7: 12 of 40 MiB".
type Progress func(message string)

// StartError tells the client why an instance failed to start.
type StartError struct {
	Failure model.Failure // FailureStart, FailurePortTaken, one of the image, or FailureEngine for the machine's fault
	Port    int           // the host port; only set with FailurePortTaken
	Holder  api.Reason    // Holder is set if one of Cube's containers or the edge is using the port.
	LogIn   api.Reason    // where to log in; only set with FailureImageDenied
	// Permanent indicates that Start will keep failing until the task or the node changes. The client still retries,
	// but only after the restart policy's max_delay.
	Permanent bool
	Err       error
}

func (e *StartError) Error() string { return e.Err.Error() }
func (e *StartError) Unwrap() error { return e.Err }

// Driver runs instances. All methods are safe for concurrent use, and calls for different instances do not block each
// other. Every method honors context cancellation. Drivers also apply their own timeouts so that no call hangs on an
// unresponsive engine, except during a Turn.
type Driver interface {
	// Name returns the name used to select the driver in task files.
	Name() string
	// Fingerprint reports whether the driver is healthy on this node and, if not, why.
	Fingerprint(ctx context.Context) api.DriverInfo
	// CheckOptions validates a task's config block. It does no I/O.
	CheckOptions(options map[string]any) error
	// Start starts an instance and returns once it is running. Start is idempotent: an existing instance with the same
	// key is adopted if its owner, job, task and version match, and is replaced otherwise. A failed Start leaves
	// nothing behind.
	Start(ctx context.Context, c *Config, progress Progress) (Handle, time.Time, error)
	// Stop signals the instance and kills it if it is still running after the timeout. An empty signal means the
	// image's stop signal, or SIGTERM if there is none. Stop returns nil once the instance has exited or if it does not
	// exist. The first result is true if the timeout expired and Stop killed the instance.
	Stop(ctx context.Context, h Handle, signal string, timeout time.Duration) (killed bool, err error)
	// Signal sends a signal, such as "SIGHUP", to the instance's program. It returns nil if the instance has exited.
	Signal(ctx context.Context, h Handle, signal string) error
	// Remove deletes an exited instance. It saves the tail of the instance's output so that the Logs method can still
	// return it. Removing an instance that does not exist is not an error.
	Remove(ctx context.Context, h Handle) error
	// List returns all of the owner's instances, including those that have exited.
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
	// Connections returns the number of established TCP connections to an instance's ports. It returns CodeNotSupported
	// if this node cannot count them.
	Connections(ctx context.Context, h Handle, ports []api.PortBinding) (int, error)
	// Exec runs a command in a running instance. It returns the exit code after the command has exited and all of its
	// output has been written. If the command was terminated by a signal, the code is 128 plus the signal number.
	//
	// The command and its children are killed when ctx is done or the instance exits. If ctx is done, Exec returns the
	// context's error. If the command fails to start, Exec returns an error along with exit code ExecNotFound or
	// ExecNotRunnable. For all other errors, the exit code is -1. Exec fails with CodeConflict if the instance is not
	// running.
	Exec(ctx context.Context, h Handle, r *ExecRequest) (code int, err error)
	// Close releases the driver's resources. Instances keep running.
	Close() error
}

// A driver sets UnsentSysctl to MaxUnsentBytes in each network that it makes for an instance. Otherwise, the kernel
// queues up to 4 MiB in the program's socket for each slow reader. Data in flight doesn't count, so a fast reader is
// no slower.
const (
	UnsentSysctl   = "net.ipv4.tcp_notsent_lowat"
	MaxUnsentBytes = "131072"
)
