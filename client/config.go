package client

import (
	"context"
	"io"
	"time"

	"github.com/hashicorp/go-hclog"

	"cube/api"
	"cube/client/driver"
	"cube/client/logship"
)

// Config configures a Client. The client accesses the outside world only through these functions and interfaces, so
// tests and simulations can replace them.
type Config struct {
	Name       string
	Datacenter string
	Address    string // IP address on which ports are published
	HTTPAddr   string // address of the agent's HTTP API, shown to users
	Version    string // Cube version
	BootID     string // see api.Node

	// DataDir is the client's data directory. It must not be shared with another agent. The free space on its file
	// system determines the node's disk capacity.
	DataDir string

	Meta     map[string]string
	Reserved api.Resources // Reserved is subtracted from the machine's total resources.
	Finders
	EdgeProcess EdgeProcess // optional
	// Access specifies which namespaces may use raw_exec and the registry logins.
	Access api.NodeAccess
	// HostPaths checks the paths of configured volumes. If it is nil, paths are mounted unchanged.
	HostPaths HostPaths

	// NewIdentity gives the node a new ID and lets it join any cluster; see previousIdentity.
	NewIdentity bool
	// Dev makes the client stop and remove all instances when it shuts down. If Dev is false, instances keep running
	// and are adopted the next time the client starts.
	Dev bool
	// Ephemeral keeps all state in memory. Simulations use it to run many nodes in one process.
	Ephemeral bool
	// KeepImages disables garbage collection of unused images.
	KeepImages bool
	// Logs, if set, receives the output of all instances. Use Client.SetLogShipping to change it.
	Logs *logship.Target

	// NewDrivers creates the drivers. On a new node, it is called twice. The first call has an empty ClusterID and is
	// only used for fingerprinting. The second happens once registration has provided the cluster ID. If the node has
	// been given a new identity (see NewIdentity), NewDrivers is also called with the previous identity. It is called
	// again whenever the node switches clusters; see RestoredCluster.
	NewDrivers func(driver.Owner) ([]driver.Driver, error)
	// Connect opens a session with the server at addr. It must return when ctx is done.
	Connect func(ctx context.Context, addr string, h Hello) (Conn, error)
	// Servers returns the RPC addresses of servers discovered through gossip. If there are none, the client falls back
	// to previously used servers.
	Servers func() []string
	// ServersChanged returns a channel that is closed when the list of discovered servers changes. The function is
	// optional. Without it, the client takes longer to notice new servers.
	ServersChanged func() <-chan struct{}
	// Joined, if set, reports whether the client has a certificate. While it returns false, the client waits on
	// ServersChanged.
	Joined func() bool
	// RestoredCluster, if set, returns the cluster ID of the server that runs in the same agent. It returns "" unless
	// that server's state has been restored or recovered. An idle client switches to that cluster.
	RestoredCluster func() string
	// DecodeJob decodes api.JobSpec.Body.
	DecodeJob func([]byte) (*api.Job, error)
	// Edge receives routes and service endpoints. It is optional.
	Edge Edge

	// MeasureHost is optional. It collects the host information returned by Client.Facts.
	MeasureHost func(context.Context, api.HostQuery) api.HostFacts
	// Machine reports the host's resources and load. The default implementation reads /proc.
	Machine Machine
	Tuning  Tuning
	Logger  hclog.Logger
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
	// CreateOnce creates a volume unless it exists.
	CreateOnce(api.VolumeChange) error
	// Missing returns the names of the configured volumes that Find did not return.
	Missing(found []api.NodeVolume) []string
	Find() ([]api.NodeVolume, error) // sorted by name
	// Change executes one step of creating, moving or deleting a volume; see api.VolumeStep.
	Change(api.VolumeChange) (*api.VolumeDone, error)
	// Receive creates a volume with data from another node; see api.Worker.ReceiveVolume.
	Receive(api.VolumeChange, io.Reader) error
}

// HostPaths keeps configured volumes from exposing the rest of the host; see volume.Guard. Its methods must be safe for
// concurrent use.
type HostPaths interface {
	// Mounts validates a volume's path and returns its mounts. The client calls it before each start.
	Mounts(driver.Volume) ([]driver.Volume, error)
	// Release lifts the restrictions for volumes that instances no longer write to. The client calls it periodically.
	Release(inUse func(volume string) bool) error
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
