package server

import (
	"cmp"
	"context"
	"net"
	"net/http"
	"time"

	"github.com/hashicorp/go-hclog"

	"cube/agent/server/loops"
	"cube/agent/server/raftnode"
	"cube/api"
	"cube/fsm"
	"cube/internal/session"
)

// Config is the configuration of a server. All fields are required unless marked as optional.
type Config struct {
	ID      string // Raft ID, which never changes for a data directory
	Name    string // name for display
	Version string // version of Cube
	DataDir string // directory for raft.db, snapshots, marker and lock

	Listener  net.Listener                                             // for sessions and Raft; Run closes it
	Dial      func(ctx context.Context, addr string) (net.Conn, error) // connects to other servers
	Advertise string                                                   // host:port where other servers reach Listener

	Joining         bool // -join was given, so the server does not bootstrap alone
	BootstrapExpect int  // optional: number of new servers that bootstrap together
	// Dev is for a single server whose data is deleted at the end. It uses slow Raft timers, does not sync to disk, and
	// rejects other servers.
	Dev bool

	Membership Membership
	Wire

	Policy         Policy       // optional
	RaftMultiplier int          // optional: factor for Raft's timeouts; default 1
	GracePeriods   GracePeriods // optional
	// Audit, if set, receives the state after every applied entry, before anything else reads it. For tests.
	Audit  Audit
	Logger hclog.Logger
}

// Wire creates the clients for nodes and other servers, and encodes jobs.
type Wire struct {
	// NewWorker returns the client for a node; the others return clients for a server. The transport or call function
	// belongs to an open session.
	NewWorker   func(http.RoundTripper) api.Worker
	NewPeer     func(session.CallFunc) api.Peer
	NewCluster  func(http.RoundTripper) api.Cluster
	NewMigrator func(http.RoundTripper) api.DataMigrator
	EncodeJob   func(*api.Job) ([]byte, error) // see api.JobSpec
}

// Policy contains the scheduler settings of the server configuration.
type Policy struct {
	Algorithm string        // default algorithm for jobs; binpack if empty
	Preempt   []api.JobType // types of jobs that can preempt instances of jobs with lower priority
	// Rebalance is the budget for automatic rebalances; nil: off.
	Rebalance *api.RebalanceBudget
}

// GracePeriods defines how long a node can be silent before it is declared down. Zero fields use the defaults.
type GracePeriods = loops.GracePeriods

// Audit inspects a state. No further entries are applied until it returns, so it must be fast.
type Audit = func(*fsm.Snapshot)

// Membership is what a server needs from gossip.
type Membership interface {
	// Members returns all known members, including this server.
	Members() []api.Member
	// Events reports membership changes. The server is the only reader. The channel must stay open until Run returns.
	Events() <-chan api.MemberEvent
	// Update changes the properties of this server.
	Update(func(self *api.Member))
}

const (
	// DefaultNodeGrace is how long a node can take to reconnect after its session has ended and gossip sees it as
	// failed. Restarting an agent takes less time.
	DefaultNodeGrace = 5 * time.Second
	// DefaultDisconnectAfter is how long a node can be without a session while gossip still sees it, or while there is
	// no information from gossip.
	DefaultDisconnectAfter = 30 * time.Second
)

// complete sets the defaults and returns an error if a required field is missing.
func (c *Config) complete() error {
	switch {
	case c.ID == "" || c.DataDir == "" || c.Advertise == "":
		return api.Errorf(api.CodeInvalid, "a server requires an ID, a data directory and an address to advertise")
	case c.Listener == nil || c.Dial == nil || c.Membership == nil:
		return api.Errorf(api.CodeInvalid, "a server requires a listener, a dialer and gossip")
	case c.NewWorker == nil || c.NewPeer == nil || c.NewCluster == nil || c.NewMigrator == nil || c.EncodeJob == nil:
		return api.Errorf(api.CodeInvalid, "a server requires clients for nodes and other servers")
	case c.Dev && (c.Joining || c.BootstrapExpect > 1):
		return api.Errorf(api.CodeInvalid,
			"-join and -bootstrap-expect are not allowed with -dev, which starts a single server")
	case c.BootstrapExpect < 0:
		return api.Errorf(api.CodeInvalid, "-bootstrap-expect must not be negative, got %d", c.BootstrapExpect)
	}
	if c.Name == "" {
		c.Name = c.ID
	}
	c.Policy.Algorithm = cmp.Or(c.Policy.Algorithm, api.AlgorithmBinpack)
	c.GracePeriods.Node = cmp.Or(c.GracePeriods.Node, DefaultNodeGrace)
	c.GracePeriods.Disconnect = cmp.Or(c.GracePeriods.Disconnect, DefaultDisconnectAfter)
	if c.Logger == nil {
		c.Logger = hclog.NewNullLogger()
	}
	return nil
}

func (c *Config) timing() raftnode.Timing {
	if c.Dev {
		return raftnode.DevTiming()
	}
	return raftnode.LANTiming(c.RaftMultiplier)
}
