package agent

import (
	"fmt"
	"net/netip"
	"os"
	"slices"
	"strconv"
	"time"

	"cube/agent/server"
	"cube/agent/server/certificates"
	"cube/api"
	"cube/client"
	"cube/client/device"
	"cube/client/edge"
	"cube/client/volume"
	"cube/internal/identity"
)

// Config holds the agent configuration. Call Complete to fill in defaults for unset fields.
type Config struct {
	Name       string // display name; defaults to the host name
	Datacenter string
	DataDir    string // contains server/ and client/, each with its own lock
	Server     ServerConfig
	Client     ClientConfig
	Edge       edge.IngressSettings
	Dev        bool // run a server and a client on loopback, with a temporary data directory

	// Bind is the IP address to listen on. It defaults to all interfaces, or to Network.DefaultAddress if the machine
	// has a public address.
	Bind string
	// Advertise is the IP address that other agents connect to. It defaults to Bind, or to Network.DefaultAddress if
	// Bind is 0.0.0.0.
	Advertise string
	HTTP      string   // host:port of the HTTP API; see completeAddresses for the default
	Join      []string // host[:port] of one or more cluster members

	Invitation *identity.Invitation // lets the agent join without manual approval
	InviteFile string               // where to read Invitation from if it is nil
	// Announce shows the user a message that needs their attention. By default, the message is logged.
	Announce func(message string)

	LogLevel string
	LogJSON  bool
	Debug    bool // serve Go profiles (pprof) on the HTTP API

	DisableUI bool // don't serve the web UI; the documentation is always served

	Network Network // defaults to the host network
	// Executable is the cube binary to run as the edge process. If it is empty, as for agents that are embedded in
	// tests and benchmarks, the node serves neither routes nor service names.
	Executable string
}

// ServerConfig holds the server-specific configuration.
type ServerConfig struct {
	Enabled         bool
	BootstrapExpect int                  // number of servers to wait for before bootstrapping; 0 if unset
	FoundingKeyFile string               // see founding_key.go
	Scheduler       string               // scheduling algorithm for jobs that do not set one
	Preempt         []api.JobType        // job types that can preempt lower-priority instances
	Rebalance       *api.RebalanceBudget // limits for automatic rebalancing; nil disables it
	RaftMultiplier  int                  // multiplier for Raft's timeouts; 1 is suitable for a LAN
	GracePeriods    server.GracePeriods  // how long a disconnected node has before it is marked as down
	AfterApply      server.AfterApply    // test hook, called with the state after every log entry

	ACME certificates.Authority
}

// ClientConfig holds the client-specific configuration.
type ClientConfig struct {
	Enabled     bool
	Meta        map[string]string
	Reserved    api.Resources  // resources that instances cannot use
	Devices     []device.Block // devices that are not detected automatically
	Volumes     []volume.Block // host directories that tasks can mount
	NewIdentity bool           // register as a new node, for example if the data directory was copied
	RawExec     bool           // enable the raw_exec driver, which runs instances without isolation
	Access      api.NodeAccess // namespaces that may use raw_exec and registry logins
	Drivers     DriverFactory  // defaults to docker, plus raw_exec if enabled

	ServiceRange netip.Prefix // the addresses that service names resolve to

	KeepImages      bool          // never remove images
	ImageGCInterval time.Duration // see client.Tuning.ImageGC

	// Customize, if set, lets tests adjust the configuration that the agent has built for its client.
	Customize func(*client.Config)
}

// DevConfig returns the configuration for `cube agent -dev`.
func DevConfig() Config {
	return Config{
		Dev:    true,
		Bind:   "127.0.0.1",
		Server: ServerConfig{Enabled: true},
		Client: ClientConfig{Enabled: true, RawExec: true},
		Edge:   edge.IngressSettings{Enabled: true},
	}
}

// Complete fills in the defaults and validates the configuration. Its only side effect is to create a temporary data
// directory if Dev is set.
func (c *Config) Complete() error {
	if !c.Server.Enabled && !c.Client.Enabled {
		return fmt.Errorf("an agent must be a server, a client or both: set -server, -client or -dev")
	}
	if c.Dev && len(c.Join) > 0 {
		return fmt.Errorf("-join cannot be used with -dev, which starts a standalone cluster")
	}
	if c.Name == "" {
		host, err := os.Hostname()
		if err != nil {
			return fmt.Errorf("failed to get hostname (set -name instead): %w", err)
		}
		c.Name = host
	}
	if len(c.Name) > 128 || c.Name != printable(c.Name) {
		return fmt.Errorf("invalid name %.160q: must be printable and at most 128 bytes long", c.Name)
	}
	if c.Datacenter == "" {
		c.Datacenter = api.DefaultDatacenter
	}
	if c.LogLevel == "" {
		c.LogLevel = "info"
	}
	if c.Server.BootstrapExpect < 0 || c.Server.BootstrapExpect > 9 {
		return fmt.Errorf("-bootstrap-expect must be between 1 and 9, got %d", c.Server.BootstrapExpect)
	}
	if c.Server.BootstrapExpect > 0 && !c.Server.Enabled {
		return fmt.Errorf("-bootstrap-expect requires -server")
	}
	if err := c.completeScheduler(); err != nil {
		return err
	}
	if err := c.completeEdge(); err != nil {
		return err
	}
	if err := c.completeAddresses(); err != nil {
		return err
	}
	return c.completeDataDir()
}

func (c *Config) completeScheduler() error {
	if c.Server.RaftMultiplier == 0 {
		c.Server.RaftMultiplier = 1
	}
	if c.Server.RaftMultiplier < 1 || c.Server.RaftMultiplier > 10 {
		return fmt.Errorf("raft_multiplier must be between 1 and 10, got %d", c.Server.RaftMultiplier)
	}
	if c.Server.Scheduler == "" {
		c.Server.Scheduler = api.AlgorithmBinpack
	}
	for _, t := range c.Server.Preempt {
		if types := []api.JobType{api.JobService, api.JobBatch, api.JobSystem, api.JobSysbatch}; !slices.Contains(types,
			t) {
			return fmt.Errorf("preempt: invalid job type %q: must be one of %v", t, types)
		}
	}
	if b := c.Server.Rebalance; b != nil {
		if err := b.Check(); err != nil {
			return fmt.Errorf("rebalance: %w", err)
		}
		if b.Per == 0 {
			return fmt.Errorf("rebalance: per must be a positive duration such as 10m, got 0")
		}
	}
	for _, a := range api.Algorithms() {
		if a == c.Server.Scheduler {
			return nil
		}
	}
	return fmt.Errorf("invalid scheduler %q: must be one of %v", c.Server.Scheduler, api.Algorithms())
}

// printable strips non-printable characters, such as terminal escapes, from s.
func printable(s string) string {
	out := make([]rune, 0, len(s))
	for _, r := range s {
		if strconv.IsPrint(r) {
			out = append(out, r)
		}
	}
	return string(out)
}
