package config

import (
	"context"
	"time"

	"cube/agent/metrics"
	"cube/agent/server"
	"cube/api"
	"cube/client"
	"cube/client/core/device"
	"cube/client/driver"
	"cube/client/network/edge"
	"cube/client/operations/logs/logship"
	"cube/client/operations/logs/logstore"
	"cube/client/storage/volumestore"
	"cube/internal/model"
	"cube/internal/protocol/identity"
)

// Config holds the agent configuration. Call Complete to fill in defaults for unset fields.
type Config struct {
	Name       string // display name; defaults to the host name
	Datacenter string
	DataDir    string // contains server/ and client/, each with its own lock
	Server     Server
	Client     Client
	Edge       edge.IngressSettings
	NeverEdge  bool // the edge is explicitly disabled, so the servers can't turn it on
	Dev        bool // run a server and a client on loopback, with a temporary data directory

	// Bind is the IP address to listen on. It defaults to all interfaces. On a machine with both a private and a public
	// address, an agent only listens on the private one if it is just a client, or if Advertise names that address.
	Bind string
	// Advertise is the IP address that other agents connect to. It defaults to Bind, or to Network.DefaultAddress if
	// Bind is 0.0.0.0.
	Advertise string
	HTTP      string   // host:port of the HTTP API; see completeAddresses for the default
	Join      []string // host[:port] of one or more cluster members

	Invitation *identity.Invitation // lets the agent join without manual approval
	InviteFile string               // the file to read if Invitation is nil
	// Announce shows the user a message that needs their attention. By default, the message is logged.
	Announce func(message string)
	// NotifySocket is the Unix socket on which systemd expects the agent's status, or "" if there is none.
	NotifySocket string

	LogLevel string
	LogJSON  bool
	Debug    bool // serve Go profiles (pprof) on the HTTP API

	DisableUI bool // don't serve the web UI; the documentation is always served

	// MeasureHost lets tests replace the host checks run by 'cube operator doctor'.
	MeasureHost func(context.Context, model.HostQuery) model.HostFacts
	// MachineNetworks lets tests replace the machine's routing tables.
	MachineNetworks func() model.MachineNetworks

	// NoSync lets tests count generations without waiting for the disk.
	NoSync bool
	// HardwareID lets tests replace the ID that the machine's firmware gives it.
	HardwareID string

	Network Network // defaults to the host network
	// Executable is the cube binary to run as the edge process. If it is empty, as for agents that are embedded in
	// tests and benchmarks, the node serves neither routes nor service names.
	Executable string
	// Timings is the result of RecordTimings. Agents that share a process leave it empty, and report no timings.
	Timings metrics.Timings

	// Reread loads the configuration again from the files and flags. If it is nil, the agent can't reload.
	Reread func() (Config, error)

	sources []source // the files that LoadConfig has read
}

// Server holds the server-specific configuration.
type Server struct {
	Enabled          bool
	BootstrapExpect  int               // number of servers to wait for before bootstrapping; 0 if unset
	BootstrapKeyFile string            // see LoadBootstrapKey
	RaftMultiplier   int               // multiplier for Raft's timeouts; 1 is suitable for a LAN
	ImageStoreSize   int64             // bytes; 0 selects a default that depends on the disk
	AfterApply       server.AfterApply // test hook, called with the state after every log entry
	Faults           server.Faults     // test hooks

	// Customize, if set, lets tests adjust the configuration that the agent has built for its server.
	Customize func(*server.Config)
}

// Client holds the client-specific configuration.
type Client struct {
	Enabled     bool
	Meta        map[string]string
	Reserved    api.Resources       // resources that instances cannot use
	Devices     []device.Block      // devices that are not detected automatically
	Volumes     []volumestore.Block // host directories that tasks can mount
	NewIdentity bool                // register as a new node, for example if the data directory was copied
	Sandbox     bool                // enable the exec, java and qemu drivers
	RawExec     bool                // enable the raw_exec driver, which runs instances without isolation
	Access      api.NodeAccess      // namespaces that may use raw_exec and registry logins
	Drivers     DriverFactory       // defaults to docker, plus raw_exec if enabled

	Logs      *logship.Target // receives the output of all instances; nil disables log shipping
	LogLimits logstore.Limits

	KeepImages      bool          // never remove images
	ImageGCInterval time.Duration // see client.Tuning.ImageGC

	// Customize, if set, lets tests adjust the configuration that the agent has built for its client.
	Customize func(*client.Config)
}

// DriverFactory creates the drivers for a client. Any containers and processes they start belong to the given owner.
type DriverFactory func(driver.Owner) ([]driver.Driver, error)
