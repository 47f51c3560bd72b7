package raftnode

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
	"golang.org/x/sync/errgroup"

	"cube/fsm"
	"cube/internal/lib/signal"
)

// leadershipChanges is the buffer size of the leadership notification channel. Raft blocks if the buffer fills up.
const leadershipChanges = 64

// Config configures a Node. All fields except NoSync and the hooks are required.
type Config struct {
	Dir     string
	ID      string
	Machine *fsm.Machine // Machine must initially be empty. The caller must not modify it.
	Stream  *Stream
	Timing  Timing
	// NoSync disables fsync. It is only safe for throwaway data.
	NoSync      bool
	AfterApply  func(*fsm.Snapshot) // optional; called with the state after each entry is applied
	BeforeWrite func()              // optional; lets tests stall the disk
	Logger      hclog.Logger
}

// Node is a member of a Raft cluster, or a server that is waiting to become one.
type Node struct {
	*raft.Raft
	// HadState is true if the data directory contained Raft state when it was opened.
	HadState bool

	machine     *fsm.Machine
	adapter     *adapter
	store       *store
	transport   *guardedTransport
	disk        *diskSpace
	stream      *Stream
	logs        raft.LogStore
	lastAtStart uint64 // the index of the log's last entry
	stable      raft.StableStore
	config      *raft.Config
	lead        chan bool
	closed      chan struct{}   // closed once Raft has stopped
	failed      context.Context // canceled with the first fatal error
	setFailed   context.CancelCauseFunc
	logger      hclog.Logger
	recovered   atomic.Bool
	reloading   sync.Mutex // held while Raft's configuration is changed
	stalls      stalls
}

// Open opens the data directory and starts Raft. The caller must call Run and then Close.
func Open(c Config) (*Node, error) {
	n := &Node{machine: c.Machine, stream: c.Stream, logger: c.Logger, lead: make(chan bool, leadershipChanges),
		closed: make(chan struct{})}
	n.failed, n.setFailed = context.WithCancelCause(context.Background())
	var err error
	n.store, err = openStore(c.Dir, c.ID, c.NoSync, quiet(c.Logger))
	if err != nil {
		return nil, err
	}
	n.HadState = n.store.hadState
	n.recovered.Store(n.store.marker.Recovered)
	n.disk = newDiskSpace(c.Dir, c.Logger)
	if !c.NoSync {
		n.disk.syncedDir = c.Dir
	}
	watched := &watchedStore{BoltStore: n.store.bolt, limit: writeTimeout, stalls: &n.stalls, fail: n.fail,
		appendLogs: n.store.appendLogs, disk: n.disk, isOnlyVoter: n.isOnlyVoter, beforeWrite: c.BeforeWrite}
	n.stable = watched
	n.logs, err = newLogCache(watched)
	if err != nil {
		return nil, errors.Join(fmt.Errorf("failed to create log cache: %w", err), n.store.close())
	}
	n.adapter = newAdapter(c.Machine, n.fail, c.AfterApply)
	n.transport = newTransport(c.Stream, quiet(c.Logger))
	full := n.disk.full
	n.transport.full.Store(&full)
	n.transport.stalls = &n.stalls
	n.adapter.applied = n.transport.commits.applied
	n.config = raftConfig(c, n.lead)
	n.Raft, err = n.start()
	if err != nil {
		return nil, errors.Join(fmt.Errorf("failed to start Raft in %s: %w", c.Dir, err), n.transport.Close(),
			n.store.close())
	}
	n.lastAtStart = n.LastIndex()
	n.transport.setTerm(n.Raft.CurrentTerm)
	n.transport.preVotes.candidate.Store(new(func() bool { return n.State() == raft.Candidate }))
	servers := n.Servers
	c.Stream.servers.Store(&servers)
	n.campaign()
	return n, nil
}

// campaign starts an election immediately if this server is the only voter, rather than waiting for the heartbeat
// timeout. There cannot be another leader, because adding voters requires this server's vote.
func (n *Node) campaign() {
	if n.isOnlyVoter() {
		n.startElection()
	}
}

// isOnlyVoter reports whether this server is the only voter.
func (n *Node) isOnlyVoter() (yes bool) {
	for _, s := range n.stream.configuration() {
		if s.Suffrage != raft.Voter {
			continue
		}
		if s.ID != n.config.LocalID {
			return false
		}
		yes = true
	}
	return yes
}

// startElection makes this server a candidate without waiting for the election timeout.
func (n *Node) startElection() { n.transport.enqueue(n.campaignRequest()) }

// campaignRequest returns what a leader sends to hand over to this server.
func (n *Node) campaignRequest() raft.RPC {
	id := n.config.LocalID
	header := raft.RPCHeader{ProtocolVersion: n.config.ProtocolVersion, ID: []byte(id),
		Addr: n.transport.EncodePeer(id, n.transport.LocalAddr())}
	return raft.RPC{Command: &raft.TimeoutNowRequest{RPCHeader: header}, RespChan: make(chan raft.RPCResponse, 1)}
}

// start starts Raft, converting panics caused by a corrupt log into errors.
func (n *Node) start() (r *raft.Raft, err error) {
	defer recoverFault(&err)
	defer guardFaults()()
	return raft.NewRaft(n.config, n.adapter, n.logs, n.stable, n.store.snaps, n.transport)
}

func raftConfig(c Config, lead chan<- bool) *raft.Config {
	rc := raft.DefaultConfig()
	rc.LocalID = raft.ServerID(c.ID)
	rc.HeartbeatTimeout = c.Timing.Heartbeat
	rc.ElectionTimeout = c.Timing.Election
	rc.LeaderLeaseTimeout = c.Timing.Lease
	rc.CommitTimeout = c.Timing.Commit
	rc.BatchApplyCh = true
	// Keep Raft running if this server is removed from the cluster. Otherwise, Apply could block forever.
	rc.ShutdownOnRemove = false
	rc.TrailingLogs = trailingLogs
	rc.SnapshotThreshold = noSnapshotThreshold
	rc.SnapshotInterval = 24 * time.Hour
	rc.NotifyCh = lead
	rc.NoLegacyTelemetry = true
	rc.Logger = quiet(c.Logger)
	return rc
}

// RestoredAt returns the index of the most recent snapshot restore, or 0 if there hasn't been one. A restore replaces
// the entire state, so rows read earlier may be stale even if their modify index is unchanged.
func (n *Node) RestoredAt() uint64 { return n.adapter.restored.Load() }

// fail reports a fatal error and cuts Raft's connections. Raft sends heartbeats even while its main loop is stuck, and
// they would keep the other servers from electing a leader.
func (n *Node) fail(err error) {
	n.setFailed(err)
	n.logger.Error("this server has failed", "error", err)
	_ = n.transport.NetworkTransport.Close() // never fails
}

// AwaitFailure returns an error as soon as the disk stalls or a log entry can't be applied, or nil when ctx is done.
// Unlike Run, it never waits for the disk.
func (n *Node) AwaitFailure(ctx context.Context) error {
	signal.Wait(ctx, n.failed.Done(), time.Time{})
	return context.Cause(n.failed)
}

// Stalled reports whether a write to the disk is overdue or has found no room, so that this server's state can't follow
// the cluster's. The channel is closed when that may have changed.
func (n *Node) Stalled() (bool, <-chan struct{}) {
	changed := n.stalls.changed.Wait()
	return n.stalls.active(), changed
}

// Leadership returns a channel that receives true when this server gains leadership and false when it steps down.
func (n *Node) Leadership() <-chan bool { return n.lead }

// Bootstrap starts a new cluster with the given voters. It fails if this server already has Raft state.
func (n *Node) Bootstrap(servers []raft.Server) error {
	if err := n.BootstrapCluster(raft.Configuration{Servers: servers}).Error(); err != nil {
		return fmt.Errorf("failed to bootstrap cluster: %w", err)
	}
	n.campaign()
	return nil
}

// Servers returns the servers in the latest configuration.
func (n *Node) Servers() []raft.Server { return n.Raft.GetConfiguration().Configuration().Servers }

// Run updates the marker and takes snapshots, reporting the duration of each snapshot to the callback. It returns nil
// when ctx is done, or an error if the disk stalls or a log entry can't be applied. After a disk error, Close may block
// forever, so the process should exit.
func (n *Node) Run(ctx context.Context, snapshot func(time.Duration)) error {
	g, ctx := errgroup.WithContext(ctx)
	g.Go(func() error { return n.AwaitFailure(ctx) })
	g.Go(func() error { return n.markerLoop(ctx) })
	g.Go(func() error { return n.takeSnapshots(ctx, snapshot) })
	g.Go(func() error { return n.watchLeaderExit(ctx) })
	g.Go(func() error { return n.watchLeaderSilence(ctx) })
	return g.Wait()
}

// Close stops Raft, writes the marker and releases the data directory.
func (n *Node) Close() error {
	defer close(n.closed)
	n.transport.reconnects.close() // unblock pending requests so that Raft can shut down
	close(n.disk.closing)
	shutdown := n.Raft.Shutdown()
	_ = n.transport.NetworkTransport.Close() // Never fails. Raft would wait for each call to a dead server to time out.
	return errors.Join(shutdown.Error(), n.transport.Close(), n.writeMarker(), n.store.close())
}
