package client

import (
	"context"
	"time"

	"github.com/hashicorp/go-hclog"

	"cube/api"
	"cube/client/core/fingerprint"
	"cube/client/core/link"
	"cube/client/driver"
	"cube/client/network"
	"cube/client/operations/doctor"
	"cube/client/operations/logs/logship"
	"cube/client/operations/logs/logstore"
	"cube/client/storage/lease"
	"cube/client/storage/pause"
	"cube/client/storage/volumestore"
	"cube/client/workloads/health/probe"
	"cube/internal/lib/diskspace"
	"cube/internal/lib/restic"
	"cube/internal/model"
	"cube/internal/protocol/rpc"
)

// Config configures a Client. The client accesses the outside world only through these functions and interfaces, so
// tests and simulations can replace them.
type Config struct {
	Name       string
	Datacenter string
	Address    string // see api.Node
	HTTPAddr   string // address of the agent's HTTP API, shown to users
	AgentPorts string // the value of api.AttributeAgentPorts
	Version    string // Cube version
	// ExternalAddress, if set, returns the value of api.Node.ExternalAddress.
	ExternalAddress func() string
	BootID          string // see api.Node

	// DataDir is the client's data directory. It must not be shared with another agent. The free space on its file
	// system determines the node's disk capacity.
	DataDir string

	Meta     map[string]string
	Reserved api.Resources // Reserved is subtracted from the machine's total resources.
	Finders
	EdgeProcess EdgeProcess // optional
	Outcomes    Outcomes    // optional
	// PrivateNetwork closes the ports of programs that use the machine's own network. It is optional.
	PrivateNetwork driver.PrivateNetwork

	// AwaitRefusals blocks until instances have failed to reach something, and returns at most rpc.MaxReportRefusals
	// entries. It is optional.
	AwaitRefusals func(context.Context) ([]model.Refusal, error)
	// Paths implements rpc.Worker.Paths. It is optional.
	Paths func(ctx context.Context, job string) (*rpc.Paths, error)
	// AccessLog implements rpc.Worker.AccessLog. It is optional.
	AccessLog func(context.Context, *rpc.AccessLogQuery) (*rpc.AccessLog, error)
	// TakeTraffic returns what the edge has counted since the previous call. It is optional.
	TakeTraffic func(context.Context) []rpc.Series
	// Access specifies which namespaces may use raw_exec and the registry logins.
	Access       api.NodeAccess
	Installation string // see api.Node.Installation
	// HostPaths checks the paths of configured volumes. If it is nil, paths are mounted unchanged.
	HostPaths *volumestore.Guard

	// NewIdentity gives the node a new ID and lets it join any cluster; see state.PreviousIdentity.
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
	// LogLimits bounds the logs of removed containers. Use Client.SetLogLimits to change it.
	LogLimits logstore.Limits

	// NewDrivers creates the drivers. On a new node, it is called twice. The first call has an empty ClusterID and is
	// only used for fingerprinting. The second happens once registration has provided the cluster ID. If the node has
	// been given a new identity (see NewIdentity), NewDrivers is also called with the previous identity. It is called
	// again whenever the node switches clusters; see RestoredCluster.
	NewDrivers func(driver.Owner) ([]driver.Driver, error)
	// GuardPause, if set, starts something that outlives the agent, and resumes the instances if the agent dies or the
	// limit passes before dismiss is called.
	GuardPause func(pause.Writers) (dismiss func(), err error)
	Leases     lease.Host  // nil if the node can't freeze containers
	Restic     restic.Twin // nil except in tests
	// Connect opens a session with the server at addr. It must return when ctx is done.
	Connect func(ctx context.Context, addr string, h link.Hello) (link.Conn, error)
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
	// DecodeJob decodes rpc.JobSpec.Body.
	DecodeJob func([]byte) (*api.Job, error)
	// Edge receives routes and service endpoints. It is optional.
	Edge link.Edge
	// Tunnel receives the other nodes' keys and addresses. It is optional.
	Tunnel Tunnel
	// SetNetwork, if set, receives the settings of the private network before any instance starts, and again after
	// each registration.
	SetNetwork func(api.NodeNetwork)
	// SetEdgeMode is optional. See rpc.Worker.
	SetEdgeMode func(context.Context, api.EdgeMode) error
	// YieldEdgePorts is optional. See edge.Supervisor.Yield.
	YieldEdgePorts func(context.Context, []api.Port) (changed bool)

	// MeasureHost is optional. It collects the host information returned by Client.Facts.
	MeasureHost func(context.Context, model.HostQuery) model.HostFacts
	// Machine reports the host's resources and load. The default implementation reads /proc.
	Machine fingerprint.Machine
	// SpaceOf measures a file system. The default is diskspace.Of.
	SpaceOf func(path string) (diskspace.Space, error)
	// ResticVersion runs 'restic version'. The default is restic.Version.
	ResticVersion func(program string) (string, error)
	// Probe performs one health check. The default is that of a probe.Prober.
	Probe  func(context.Context, *api.Check, probe.Target) (failure string)
	Tuning Tuning
	Logger hclog.Logger
}

// Finders holds optional detectors for devices and volumes. The client calls them at startup and then once per
// Tuning.Fingerprint interval. If some devices or volumes are unusable, the detector returns the usable ones along with
// a one-line error.
type Finders struct {
	Devices func() ([]api.DeviceGroup, error) // sorted by api.SortDevices
	Volumes *volumestore.Store
	Shared  func() ([]api.SharedDirectory, error) // includes the unusable ones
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

func (c *Config) setDefaults() {
	c.Tuning = c.Tuning.withDefaults()
	if c.Machine == nil {
		c.Machine = fingerprint.ThisMachine()
	}
	if c.SpaceOf == nil {
		c.SpaceOf = diskspace.Of
	}
	if c.ResticVersion == nil {
		c.ResticVersion = restic.Version
	}
	if c.Probe == nil {
		c.Probe = probe.New().Probe
	}
	if c.Logger == nil {
		c.Logger = hclog.NewNullLogger()
	}
}

// Tuning contains intervals and limits. Zero fields are replaced by their defaults.
type Tuning struct {
	// LoadInterval is how often the node reports its load when it has nothing else to report. It defaults to 10
	// seconds, which is enough because load is only used to rank nodes. If negative, the load is sent only along with
	// other reports.
	LoadInterval time.Duration
	// Starts is the maximum number of instances that each driver may start concurrently. The default is 64. On a busy
	// machine, most of them wait for their turn. See runner.Gate for how namespaces share this limit.
	Starts int
	// Fingerprint is how often healthy drivers are checked. The default is 30 seconds. Unhealthy drivers are checked
	// six times as often.
	Fingerprint time.Duration
	// ImageGC is how often the client asks a server whether its unused images are still needed. The default is 5
	// minutes, so 5,000 nodes send at most 17 queries per second.
	ImageGC time.Duration
}

func (t Tuning) withDefaults() Tuning {
	if t.LoadInterval == 0 {
		t.LoadInterval = 10 * time.Second
	}
	if t.Starts <= 0 {
		t.Starts = 64
	}
	if t.Fingerprint <= 0 {
		t.Fingerprint = api.FingerprintInterval
	}
	if t.ImageGC <= 0 {
		t.ImageGC = 5 * time.Minute
	}
	return t
}

// EdgeProcess provides information about the node's edge process; see package edge. Its methods must be safe for
// concurrent use.
type EdgeProcess interface {
	// Fingerprint records the edge's ports and any errors in the node's description.
	Fingerprint(*api.Node)
	network.EdgePorts
	// RequestTotals implements rpc.Worker.RequestTotals.
	RequestTotals(ctx context.Context, services []string) (map[string]rpc.RequestTotal, error)
}

// Outcomes tells what the visitors of the node's edge get. See outcome.Recorder.
type Outcomes interface {
	link.Outcomes
	RequestSamples(ctx context.Context, service string) ([]model.RequestSample, error)
}

// Tunnel is the node's end of the tunnel; see package tunnel. Its methods must be safe for concurrent use.
type Tunnel interface {
	link.Tunnel
	doctor.Tunnel
	// Fingerprint sets the node's Tunnel, if it has one, and the attributes that describe it.
	Fingerprint(*api.Node)
}
