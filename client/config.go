package client

import (
	"context"
	"io"
	"time"

	"github.com/hashicorp/go-hclog"

	"cube/api"
	"cube/client/driver"
)

// Config configures a Client. The client accesses the outside world only through these functions and interfaces, so
// tests and simulations can replace them.
type Config struct {
	Name       string
	Datacenter string
	Address    string // IP address on which ports are published
	HTTPAddr   string // address of the agent's HTTP API, shown to users
	Version    string // Cube version

	// DataDir is the client's data directory. It must not be shared with another agent. The free space on its file
	// system determines the node's disk capacity.
	DataDir string

	Meta     map[string]string
	Reserved api.Resources // Reserved is subtracted from the machine's total resources.
	Finders
	EdgeProcess EdgeProcess // optional
	// Access specifies which namespaces may use raw_exec and the registry logins.
	Access api.NodeAccess
	// HostMounts checks the path of a configured volume and returns what to mount for it; see volume.Guard. If it is
	// nil, paths are mounted unchanged.
	HostMounts func(driver.Volume) ([]driver.Volume, error)

	// NewIdentity gives the node a new ID and lets it join any cluster; see previousIdentity.
	NewIdentity bool
	// Dev makes the client stop and remove all instances when it shuts down. If Dev is false, instances keep running
	// and are adopted the next time the client starts.
	Dev bool
	// Ephemeral keeps all state in memory. Simulations use it to run many nodes in one process.
	Ephemeral bool
	// KeepImages disables garbage collection of unused images.
	KeepImages bool

	// NewDrivers creates the drivers. On a new node, it is called twice. The first call has an empty ClusterID and is
	// only used for fingerprinting. The second happens once registration has provided the cluster ID. If the node has
	// been given a new identity (see NewIdentity), NewDrivers is also called with the previous identity.
	NewDrivers func(driver.Owner) ([]driver.Driver, error)
	// Connect opens a session with the server at addr. It must return when ctx is done.
	Connect func(ctx context.Context, addr string, h Hello) (Conn, error)
	// Servers returns the RPC addresses of servers discovered through gossip. If there are none, the client falls back
	// to previously used servers.
	Servers func() []string
	// ServersChanged returns a channel that is closed when the list of discovered servers changes. The function is
	// optional. Without it, the client takes longer to notice new servers.
	ServersChanged func() <-chan struct{}
	// Joined, if set, reports whether the client has a certificate. Until then, the client waits on ServersChanged.
	Joined func() bool
	// DecodeJob decodes api.JobSpec.Body.
	DecodeJob func([]byte) (*api.Job, error)
	// Edge receives routes and service endpoints. It is optional.
	Edge Edge

	// MeasureHost is optional. It reports on the node's machine for Client.Facts.
	MeasureHost func(context.Context, api.HostQuery) api.HostFacts
	// Machine reports the host's resources and load. The default implementation reads /proc.
	Machine Machine
	Tuning  Tuning
	Logger  hclog.Logger
}

// Tuning contains intervals and limits. Zero fields are replaced by their defaults.
type Tuning struct {
	// OrphanAfter is how long instances keep running when the servers have no record of them after a snapshot restore.
	// The default of 10 minutes gives operators time to restore a newer snapshot.
	OrphanAfter time.Duration
	// LoadInterval is how often the node reports its load when it has nothing else to report. It defaults to 10
	// seconds, which is enough because load is only used to rank nodes. If negative, the load is sent only along with
	// other reports.
	LoadInterval time.Duration
	// Starts is the maximum number of instances that each driver may start concurrently. The default is 64. A higher
	// limit would only make each instance take longer to start. See the gate type for how namespaces share this limit.
	Starts int
	// Fingerprint is how often healthy drivers are checked. The default is 30 seconds. Unhealthy drivers are checked
	// six times as often.
	Fingerprint time.Duration
	// ImageGC is how often the client asks a server whether its unused images are still needed. The default is 5
	// minutes, so 5,000 nodes send at most 17 queries per second.
	ImageGC time.Duration
}

func (t Tuning) withDefaults() Tuning {
	if t.OrphanAfter == 0 {
		t.OrphanAfter = defaultOrphanAfter
	}
	if t.LoadInterval == 0 {
		t.LoadInterval = 10 * time.Second
	}
	if t.Starts <= 0 {
		t.Starts = 64
	}
	if t.Fingerprint <= 0 {
		t.Fingerprint = 30 * time.Second
	}
	if t.ImageGC <= 0 {
		t.ImageGC = 5 * time.Minute
	}
	return t
}

// Finders holds optional detectors for devices and volumes. The client calls them at startup and then once per
// Tuning.Fingerprint interval. If some devices or volumes are unusable, the detector returns the usable ones along with
// a one-line error.
type Finders struct {
	Devices func() ([]api.DeviceGroup, error) // sorted by api.SortDevices
	Volumes Volumes
}

// Volumes manages the node's volumes; see package client/volume. Its methods must be safe for concurrent use.
type Volumes interface {
	Find() ([]api.NodeVolume, error) // sorted by name
	// Change executes one step of creating, moving or deleting a volume; see api.VolumeStep.
	Change(api.VolumeChange) (*api.VolumeDone, error)
	// Receive creates a volume with data from another node; see api.Worker.ReceiveVolume.
	Receive(api.VolumeChange, io.Reader) error
}

// Edge is the node's routing table. The client only relays updates between the table and the servers.
type Edge interface {
	// Subscription returns the routing data to request from the servers, or nil if none is needed. The channel is
	// closed when the subscription changes for any reason other than Apply.
	Subscription() (*api.Subscription, <-chan struct{})
	// Apply merges an update into the table. If it succeeds, the next Subscription reflects the update.
	Apply(context.Context, *api.RoutingUpdate) error
}

// Hello identifies the client when it opens a session.
type Hello struct {
	NodeID      string
	Name        string
	Incarnation uint64
	ClusterID   string // empty until the node has registered for the first time
}

// Conn is a session with a single server. Its methods must be safe for concurrent use. Closing a Conn aborts all
// in-flight calls.
type Conn interface {
	api.Dispatcher
	api.DataMigrator
	api.ImageSource
	// Done returns a channel that is closed when the session has ended.
	Done() <-chan struct{}
	// Heard returns the time at which the server last sent data.
	Heard() time.Time
	// Probe checks that the server is still responding and closes the session if not. It does not block.
	Probe()
	Close() error
}

// Machine reports the host's attributes, resources and load. Its methods must be safe for concurrent use.
type Machine interface {
	// Fingerprint returns the machine's attributes, such as kernel.name and cpu.arch, and its total resources. The
	// client calls it once at startup.
	Fingerprint(diskPath string) (attributes map[string]string, total api.Resources, err error)
	// Load returns the current load.
	Load(diskPath string) (*api.NodeLoad, error)
}

func (c *Config) check() error {
	switch {
	case c.NewDrivers == nil || c.Connect == nil || c.Servers == nil || c.DecodeJob == nil:
		return api.Errorf(api.CodeInternal, "client: NewDrivers, Connect, Servers and DecodeJob are required")
	case c.DataDir == "" && !c.Ephemeral:
		return api.Errorf(api.CodeInvalid, "client configuration requires a data directory")
	}
	return nil
}
