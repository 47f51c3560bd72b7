// Package server implements a Cube server. Servers replicate the cluster state with Raft. The leader schedules jobs,
// detects failed nodes, and garbage collects old state.
//
// Server implements three interfaces from package api: Cluster (for users), Dispatcher (for nodes) and Peer (for other
// servers). It does not expose them over HTTP itself; session requests are served by the handler passed to Run.
// Leader-only methods return CodeNotLeader on followers so that the handler can forward the request.
//
// DESIGN.md explains the decisions behind this package and lists all long-lived goroutines.
package server

import (
	"context"
	"errors"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
	"golang.org/x/sync/errgroup"

	"cube/agent/server/backup"
	"cube/agent/server/certificates"
	"cube/agent/server/imagestore"
	"cube/agent/server/loops"
	"cube/agent/server/members"
	"cube/agent/server/notify"
	"cube/agent/server/raftnode"
	"cube/agent/server/routing"
	"cube/agent/server/sessions"
	"cube/api"
	"cube/fsm"
	"cube/internal/identity"
	"cube/internal/session"
	"cube/internal/signal"
)

// shutdownTimeout is how long to wait for goroutines to exit during shutdown. After a disk failure, some of them
// may be blocked on I/O forever.
const shutdownTimeout = 5 * time.Second

// Server is a Cube server. It implements api.Cluster, api.Dispatcher and api.Peer. All methods are safe for concurrent
// use.
type Server struct {
	cfg    Config
	logger hclog.Logger
	boot   uint64 // changes each time the server starts

	machine  *fsm.Machine
	node     *raftnode.Node
	proposer *proposer
	stream   *raftnode.Stream
	roster   *members.Roster
	registry *sessions.Registry // nodes connected to this server
	refused  refusedClients
	journal  *journal
	audit    *auditFiles
	peers    *peers // sessions with other servers
	nodeTraffic
	memberTrust
	imageBlobs

	leader       *leaderView
	leadership   atomic.Pointer[leadership] // nil unless this server is the leader and has caught up
	reads        *verifier
	parseLimiter *parseLimiter
	specs        *specCache
	images       *imageIndex
	status       *statusCache
	metrics      *counters
	diagnosing   chan struct{} // serializes Diagnose calls so that they can't flood the nodes

	reloadedBackups atomic.Pointer[[]backup.Target] // nil until SetBackups is called
	backupsChanged  signal.Broadcast

	upgrade      fsmVersionUpgrade
	incompatible incompatibleServers
	quietHours   loops.QuietHours

	notifySettings notify.Settings

	leaving   chan struct{} // closed once the server has left the cluster
	leaveOnce sync.Once
}

// nodeTraffic handles polls and reports from the nodes connected to this server.
type nodeTraffic struct {
	forwarder  *batcher[*api.Report, api.ReportOutcome] // forwards node reports to the leader
	cursors    *sessions.Cursors                        // tracks the assignments sent to each node
	reportRate sessions.Rate
	pollRate   sessions.Rate // rate of polls that returned changes
	followRate sessions.Rate // rate of routing updates, not counting those for edges
	routing    *routing.Cache
}

// memberTrust authenticates other machines and issues their certificates.
type memberTrust struct {
	acceptor       *identity.Acceptor
	apiConns       *apiListener
	cachedKeys     atomic.Pointer[clusterKeys] // see Server.keys
	edgeSets       certificates.EdgeSets
	signer         certificateSigner
	memberConns    memberConns
	joinFailures   identity.Attempts // by address
	renewals       identity.Attempts // by member ID; see auditRenewal
	forwardedJoins chan struct{}     // a semaphore
}

var (
	_ api.Cluster      = (*Server)(nil)
	_ api.Dispatcher   = (*Server)(nil)
	_ api.Peer         = (*Server)(nil)
	_ api.DataMigrator = (*Server)(nil)
	_ api.ImageSource  = (*Server)(nil)
	_ api.ImagePeer    = (*Server)(nil)
)

// New opens the data directory and starts Raft. It fails if the directory has lost data or belongs to another server.
// The caller must call Run exactly once; Run releases all resources when it returns.
func New(cfg Config) (*Server, error) {
	if err := cfg.complete(); err != nil {
		return nil, err
	}
	s := &Server{
		cfg:          cfg,
		boot:         rand.Uint64(),
		status:       newStatusCache(),
		diagnosing:   make(chan struct{}, 1),
		logger:       cfg.Logger,
		machine:      fsm.New(),
		registry:     sessions.NewRegistry(),
		nodeTraffic:  nodeTraffic{forwarder: newForwarder(), cursors: sessions.NewCursors()},
		leader:       new(leaderView),
		parseLimiter: newParseLimiter(),
		metrics:      new(counters),
		leaving:      make(chan struct{}),
		memberTrust: memberTrust{acceptor: identity.NewAcceptor(cfg.Credentials),
			apiConns: newAPIListener(cfg.Listener.Addr()), forwardedJoins: make(chan struct{}, maxForwardedJoins)},
	}
	if err := s.SetQuietHours(cfg.Policy.QuietHours); err != nil {
		return nil, err
	}
	s.journal = newJournal(defaultJournalLimits(), s.machine.Snapshot)
	s.machine.Observe(s.journal)
	s.SetNotify(cfg.Notify)
	s.roster = members.NewRoster(cfg.Membership.Members(), s.registry.Probe)
	s.audit = newAuditFiles(&cfg)
	s.routing = routing.New(s.machine)
	s.images = newImageIndex()
	s.specs = newSpecCache(cfg.EncodeJob)
	s.stream = raftnode.NewStream(cfg.Advertise, s.dialRaft)
	s.peers = newPeers(s.dialServer)
	var err error
	s.node, err = raftnode.Open(raftnode.Config{
		Dir: cfg.DataDir, ID: cfg.ID, Machine: s.machine, Stream: s.stream, Timing: cfg.timing(), NoSync: cfg.Dev,
		AfterApply: cfg.AfterApply, Logger: cfg.Logger,
	})
	if err != nil {
		return nil, err
	}
	// Open the store only now that the data directory is locked.
	s.blobs, err = imagestore.Open(filepath.Join(cfg.DataDir, "images"), cfg.ImageStoreSize, cfg.Logger)
	if err != nil {
		return nil, errors.Join(err, s.close(false))
	}
	s.proposer = &proposer{raft: s.node.Raft, fsmVersion: s.machine.FSMVersion}
	s.reads = newVerifier(func() error { return s.node.VerifyLeader().Error() })
	return s, nil
}

// Run runs the server until ctx is done, a call to Leave succeeds, or a fatal error occurs, such as a stalled disk or a
// log entry that can't be applied. The given handler serves requests from other agents.
//
// On shutdown, the server first transfers leadership so that its peers don't have to wait for an election timeout. It
// then stops its loops and sessions, shuts down Raft, and unlocks the data directory. If Run returns an error, the
// process should exit, because some goroutines may still be blocked on disk I/O.
func (s *Server) Run(ctx context.Context, handler session.Handler) error {
	run, stop := context.WithCancel(context.WithoutCancel(ctx))
	defer stop()
	g, run := errgroup.WithContext(run)
	g.Go(func() error { return s.node.Run(run, s.metrics.snapshotTook) })
	g.Go(func() error { return s.roster.Run(run, s.cfg.Membership.Events()) })
	g.Go(func() error { return s.maybeBootstrap(run) })
	g.Go(func() error { return s.advertiseClusterID(run) })
	g.Go(func() error { return s.writeAuditFiles(run) })
	g.Go(func() error { return s.writeRefusals(run) })
	g.Go(func() error { return s.watchLeader(run) })
	g.Go(func() error { return s.watchMembers(run) })
	g.Go(func() error { return s.serveLeadership(run) })
	g.Go(func() error { return s.reporter().Run(run) })
	g.Go(func() error { return s.forwarder.run(run, s.forwardReports) })
	g.Go(func() error { return s.routing.Run(run) })
	g.Go(func() error { return s.status.nodeLoss.run(run) })
	g.Go(func() error { return s.maintainImages(run) })
	g.Go(func() error { return s.accept(run, handler) })
	g.Go(func() error {
		select {
		case <-ctx.Done():
		case <-s.leaving:
		case <-run.Done():
			return nil
		}
		s.transferLeadership()
		stop()
		return nil
	})
	ended := make(chan error, 1)
	go func() { ended <- g.Wait() }()
	<-run.Done()
	var err error
	select {
	case err = <-ended:
	case <-time.After(shutdownTimeout):
		return api.Errorf(api.CodeInternal, "the server did not shut down within %s: %w", shutdownTimeout,
			context.Cause(run))
	}
	s.memberConns.tasks.Wait()
	s.peers.close()
	return errors.Join(err, s.close(err != nil))
}

// close shuts down Raft. After a fatal error, Raft may be blocked on disk I/O indefinitely, so the wait is limited to
// shutdownTimeout.
func (s *Server) close(failed bool) error {
	var timeout <-chan time.Time
	if failed {
		timeout = time.After(shutdownTimeout)
	}
	closed := make(chan error, 1)
	go func() { closed <- errors.Join(s.node.Close(), s.stream.Close()) }()
	select {
	case err := <-closed:
		return err
	case <-timeout:
		return nil // Return nil so that the caller reports the original error.
	}
}

func (s *Server) inConfiguration(id string) bool {
	return slices.ContainsFunc(s.node.Servers(), func(p raft.Server) bool { return string(p.ID) == id })
}
