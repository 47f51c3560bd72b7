package server

import (
	"context"
	"net"
	"time"

	"github.com/hashicorp/go-hclog"

	"cube/agent/server/core/raftnode"
	"cube/agent/server/network/certificates"
	"cube/agent/server/storage/backup"
	"cube/api"
	"cube/fsm"
	"cube/internal/lib/restic"
	"cube/internal/model"
	"cube/internal/protocol/address"
	"cube/internal/protocol/identity"
)

// Config configures a Server. All fields are required unless marked optional.
type Config struct {
	Credentials *identity.Credentials
	ID          string // Raft ID; New sets it from Credentials
	Name        string // display name
	Version     string // Cube version
	DataDir     string // holds raft.db, snapshots, and the marker and lock files

	// Listener accepts sessions and Raft connections. It is closed when Run returns.
	Listener net.Listener
	Dial     func(ctx context.Context, addr string) (net.Conn, error) // Dial opens a TCP connection.
	// Advertise is the host:port that other servers use to reach Listener.
	Advertise string
	// Addresses knows at which other address Listener is reached. It is optional.
	Addresses *address.Book

	Joining         bool // true if -join was given, which prevents bootstrapping a single-server cluster
	BootstrapExpect int  // optional: number of servers to wait for before bootstrapping
	// Dev runs a single throwaway server. It uses relaxed Raft timers, skips fsync, and rejects other servers.
	Dev bool

	// MeasureHost is optional. It collects host facts for the doctor's checks.
	MeasureHost func(context.Context, model.HostQuery) model.HostFacts
	// Networks is optional. It lists the networks of this machine, which the cluster's range must avoid.
	Networks func() model.MachineNetworks

	Membership Membership

	// ImageStoreSize is optional. It limits the size of all image blobs in bytes; see imagestore.Open.
	ImageStoreSize int64

	RaftMultiplier int // optional: multiplier for Raft's timeouts; defaults to 1
	// AfterApply is an optional test hook. It is called with the state after every applied log entry.
	AfterApply AfterApply
	Faults     Faults // optional
	Logger     hclog.Logger
}

// Faults lets tests simulate a machine and its faults. All fields are optional.
type Faults struct {
	ClockSkew   func() time.Duration            // is added to the wall clock
	BeforeWrite func()                          // is called before each write to Raft's store, and may block
	NoSync      bool                            // writes don't wait for the disk
	Restic      restic.Twin                     // runs in place of the program
	WrapStore   func(backup.Store) backup.Store // is applied to each backup store
	DialACME    certificates.Dial               // is used for orders and renewals
}

// AfterApply is a callback that inspects the state. It blocks the state machine, so it must be fast.
type AfterApply = func(*fsm.Snapshot)

// Membership is the server's interface to the gossip pool.
type Membership interface {
	// Members returns all known members, including this server.
	Members() []api.Member
	// Events reports membership changes. The server is the only reader. The channel must stay open until Run returns.
	Events() <-chan model.MemberEvent
	// Update modifies this server's gossip metadata.
	Update(func(self *api.Member))
}

// complete sets the defaults and returns an error if a required field is missing.
func (c *Config) complete() error {
	expectsPeers := c.Joining || c.BootstrapExpect > 1
	switch {
	case c.Credentials == nil || c.DataDir == "" || c.Advertise == "":
		return api.Errorf(api.CodeInvalid,
			"server configuration requires credentials, a data directory and an advertise address")
	case c.Listener == nil || c.Dial == nil || c.Membership == nil:
		return api.Errorf(api.CodeInvalid, "server configuration requires a listener, a dialer and a gossip pool")
	case c.Dev && expectsPeers:
		return api.Errorf(api.CodeInvalid,
			"-join and -bootstrap-expect cannot be used with -dev, which starts a single server")
	case c.BootstrapExpect < 0:
		return api.Errorf(api.CodeInvalid, "-bootstrap-expect must not be negative, got %d", c.BootstrapExpect)
	}
	c.ID = c.Credentials.Self().ID
	if c.Name == "" {
		c.Name = c.ID
	}
	if c.Networks == nil {
		c.Networks = func() model.MachineNetworks { return nil }
	}
	if c.Logger == nil {
		c.Logger = hclog.NewNullLogger()
	}
	return nil
}

func (c *Config) timing() raftnode.Timing {
	if c.Dev {
		return raftnode.DevTiming()
	}
	return raftnode.ClusterTiming(c.RaftMultiplier)
}
