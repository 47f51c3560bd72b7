// Package server builds a Cube server from its subsystems, runs them, and tells them when to lead. Each subsystem is a
// package below this one that owns its state, its endpoints and its leader loops. All of them build on package replica.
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
	"path/filepath"
	"time"

	"golang.org/x/sync/errgroup"

	"cube/agent/server/access"
	"cube/agent/server/audit"
	"cube/agent/server/autoscale"
	"cube/agent/server/backup"
	"cube/agent/server/charts"
	"cube/agent/server/clock"
	"cube/agent/server/deployments"
	"cube/agent/server/dispatcher"
	"cube/agent/server/events"
	"cube/agent/server/images"
	"cube/agent/server/imagestore"
	"cube/agent/server/ingress"
	"cube/agent/server/jobs"
	"cube/agent/server/keyring"
	"cube/agent/server/members"
	"cube/agent/server/membership"
	"cube/agent/server/namespaces"
	"cube/agent/server/nodes"
	"cube/agent/server/notify"
	"cube/agent/server/peers"
	"cube/agent/server/raftnode"
	"cube/agent/server/rebalance"
	"cube/agent/server/refusals"
	"cube/agent/server/replica"
	"cube/agent/server/routehealth"
	"cube/agent/server/scheduling"
	"cube/agent/server/secrets"
	"cube/agent/server/sessions"
	"cube/agent/server/snapshots"
	"cube/agent/server/status"
	"cube/agent/server/volumebackup"
	"cube/agent/server/volumes"
	"cube/api"
	"cube/internal/lib/rpc"
	"cube/internal/lib/session"
)

// shutdownTimeout is how long to wait for goroutines to exit during shutdown. After a disk failure, some of them
// may be blocked on I/O forever.
const shutdownTimeout = 10 * time.Second

// Server is a Cube server. It gets the methods of api.Cluster, rpc.Dispatcher and rpc.Peer from its subsystems. All
// methods are safe for concurrent use.
type Server struct {
	cfg    Config
	roster *members.Roster
	stream *raftnode.Stream

	// A subsystem only uses those that are listed before it.
	*core
	*peerService
	*clockService
	*keyService
	*auditService
	*dispatchService
	*eventService
	*schedulingService
	*imageService
	*ingressService
	*accessService
	*volumeService
	*secretService
	*memberService
	*snapshotService
	*notifyService
	*backupService
	*volumeBackupService
	*nodeService
	*rebalanceService
	*autoscaleService
	*deploymentService
	*namespaceService
	*refusalService
	*routeHealthService
	*chartService
	*jobService
	*statusService
}

// Embedded fields are named after their types, so each needs an alias.
type (
	core                = replica.Replica
	peerService         = peers.Service
	clockService        = clock.Service
	keyService          = keyring.Service
	auditService        = audit.Service
	dispatchService     = dispatcher.Service
	eventService        = events.Service
	schedulingService   = scheduling.Service
	imageService        = images.Service
	ingressService      = ingress.Service
	accessService       = access.Service
	volumeService       = volumes.Service
	secretService       = secrets.Service
	memberService       = membership.Service
	snapshotService     = snapshots.Service
	notifyService       = notify.Service
	backupService       = backup.Service
	volumeBackupService = volumebackup.Service
	nodeService         = nodes.Service
	rebalanceService    = rebalance.Service
	autoscaleService    = autoscale.Service
	deploymentService   = deployments.Service
	namespaceService    = namespaces.Service
	refusalService      = refusals.Service
	routeHealthService  = routehealth.Service
	chartService        = charts.Service
	jobService          = jobs.Service
	statusService       = status.Service
)

var (
	_ api.Cluster      = (*Server)(nil)
	_ rpc.Dispatcher   = (*Server)(nil)
	_ rpc.Peer         = (*Server)(nil)
	_ rpc.DataMigrator = (*Server)(nil)
	_ rpc.ImageSource  = (*Server)(nil)
	_ rpc.ImagePeer    = (*Server)(nil)
)

// New opens the data directory and starts Raft. It fails if the directory has lost data or belongs to another server.
// The caller must call Run exactly once; Run releases all resources when it returns.
func New(cfg Config) (*Server, error) {
	if err := cfg.complete(); err != nil {
		return nil, err
	}
	s := &Server{cfg: cfg}
	s.buildBeforeRaft()
	if err := s.SetQuietHours(cfg.Policy.QuietHours); err != nil {
		return nil, err
	}
	err := s.core.Open(raftnode.Config{Dir: cfg.DataDir, Stream: s.stream, Timing: cfg.timing(), NoSync: cfg.Dev,
		AfterApply: cfg.AfterApply, BeforeWrite: cfg.Faults.BeforeWrite})
	if err != nil {
		return nil, err
	}
	// Open the store only now that the data directory is locked.
	blobs, err := imagestore.Open(filepath.Join(cfg.DataDir, "images"), cfg.ImageStoreSize, cfg.Logger)
	if err != nil {
		return nil, errors.Join(err, s.close())
	}
	s.buildAfterRaft(blobs)
	return s, nil
}

// buildBeforeRaft creates the subsystems that Raft uses, that observe its first entry, or that can reject a setting.
func (s *Server) buildBeforeRaft() {
	c := &s.cfg
	registry := sessions.NewRegistry()
	s.roster = members.NewRoster(c.Membership.Members(), registry.Probe)
	s.core = replica.New(replica.Self{ID: c.ID, Name: c.Name, Address: c.Advertise}, s.roster, c.Logger)
	s.peerService = peers.New(s.core, s.roster, c.Credentials, peers.Config{Dial: c.Dial, Gossip: c.Membership,
		Joining: c.Joining, BootstrapExpect: c.BootstrapExpect}, c.Logger)
	s.stream = raftnode.NewStream(c.Advertise, s.peerService.DialRaft)
	s.clockService = clock.New(s.core, s.peerService, c.Faults.ClockSkew, c.Logger)
	s.keyService = keyring.New(s.core, s.peerService, c.Credentials)
	s.dispatchService = dispatcher.New(s.core, s.peerService, registry, c.Logger)
	s.eventService = events.New(s.core, s.dispatchService)
	s.ingressService = ingress.New(s.core, s.keyService, s.dispatchService, c.ACME, c.Logger)
	s.schedulingService = scheduling.New(s.core, s.dispatchService,
		scheduling.Policy{Algorithm: c.Policy.Algorithm, Preempt: c.Policy.Preempt})
	s.rebalanceService = rebalance.New(s.core, s.schedulingService, c.Policy.Rebalance)
}

// buildAfterRaft creates all other subsystems.
func (s *Server) buildAfterRaft(blobs *imagestore.Store) {
	c := &s.cfg
	s.auditService = audit.New(s.core, s.peerService, c.DataDir, c.Dev, c.Logger)
	s.imageService = images.New(s.core, s.peerService, s.dispatchService, s.roster, blobs, c.Logger)
	s.accessService = access.New(s.core, s.peerService, s.keyService, s.auditService, s.ingressService)
	s.volumeService = volumes.New(s.core, s.roster, s.auditService, s.dispatchService, s.schedulingService, c.Dial)
	s.core.InspectWith(s.volumeService)
	s.secretService = secrets.New(s.core, s.keyService, s.auditService, s.accessService)
	s.memberService = membership.New(s.core, s.roster, c.Credentials, s.peerService, s.keyService, s.auditService,
		s.dispatchService, s.imageService, membership.Config{Listener: c.Listener, Stream: s.stream,
			Gossip: c.Membership, Version: c.Version, Dev: c.Dev}, c.Logger)
	s.snapshotService = snapshots.New(s.core, s.peerService, s.keyService, s.auditService, c.DataDir, c.Logger)
	s.notifyService = notify.NewService(s.core, s.auditService, s.eventService, c.Dial, c.Version)
	s.notifyService.SetNotify(c.Notify)
	s.backupService = backup.New(s.core, s.keyService, s.auditService, s.snapshotService, s.imageService, c.Backups,
		c.DataDir, c.Logger)
	s.imageService.FallBackTo(s.backupService.FindLayer)
	s.volumeBackupService = volumebackup.New(s.core, s.keyService, s.auditService, s.dispatchService, s.backupService,
		c.Logger)
	s.volumeBackupService.Restic = c.Faults.Restic
	s.nodeService = nodes.New(s.core, s.roster, s.dispatchService, s.memberService, c.GracePeriods)
	s.autoscaleService = autoscale.New(s.core, s.dispatchService, c.Logger)
	s.deploymentService = deployments.New(s.core, s.ingressService.ReadRequestSamples)
	s.namespaceService = namespaces.New(s.core)
	s.refusalService = refusals.New(s.core, s.peerService, s.dispatchService)
	s.routeHealthService = routehealth.New(s.core, s.peerService, s.dispatchService)
	s.chartService = charts.New(s.core, s.dispatchService)
	s.jobService = jobs.New(s.core, s.keyService, s.auditService, s.dispatchService, s.schedulingService,
		s.ingressService, s.accessService, s.volumeService, s.secretService, s.autoscaleService, s.refusalService,
		s.volumeBackupService, s.imageService)
	s.statusService = status.New(s.core, s.roster, s.peerService, s.keyService, s.dispatchService, s.schedulingService,
		s.imageService, s.ingressService, s.memberService, status.Config{
			Reporters:   []status.Reporter{s.backupService, s.notifyService, s.refusalService, s.imageService},
			Configured:  []status.Configured{s.backupService, s.notifyService, s.nodeService, s.rebalanceService},
			MeasureHost: c.MeasureHost, DataDir: c.DataDir, RaftMultiplier: c.RaftMultiplier, Dev: c.Dev})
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
	for _, work := range []func(context.Context) error{
		s.core.RunRaft,
		s.core.Raft().AwaitFailure,
		s.core.WatchLeader,
		func(ctx context.Context) error { return s.core.ServeLeadership(ctx, leader{s}) },
		func(ctx context.Context) error { return s.roster.Run(ctx, s.cfg.Membership.Events()) },
		s.peerService.MaybeBootstrap,
		s.peerService.AdvertiseClusterID,
		func(ctx context.Context) error { return s.clockService.FollowTime(ctx, s.RenewOwnCertificate) },
		s.auditService.WriteFiles,
		s.auditService.WriteRefusals,
		s.dispatchService.ReportSessions,
		s.dispatchService.ForwardReports,
		s.dispatchService.TrackTunnelPeers,
		s.ingressService.TrackEndpoints,
		s.imageService.Maintain,
		s.chartService.CopyHistory,
		s.backupService.MarkDisks,
		s.statusService.RefreshNodeLoss,
		s.memberService.WatchMembers,
		func(ctx context.Context) error { return s.memberService.AcceptConnections(ctx, handler) },
	} {
		g.Go(func() error { return work(run) })
	}
	g.Go(func() error {
		select {
		case <-ctx.Done():
		case <-s.memberService.Left():
		case <-run.Done():
			return nil
		}
		s.core.TransferLeadership()
		stop()
		return nil
	})
	ended := make(chan error, 1)
	go func() {
		err := g.Wait()
		s.memberService.Wait()
		s.peerService.Close()
		ended <- errors.Join(err, s.close())
	}()
	<-run.Done()
	select {
	case err := <-ended:
		return err
	case <-time.After(shutdownTimeout):
	}
	if cause := context.Cause(run); !errors.Is(cause, context.Canceled) {
		return cause
	}
	return api.Errorf(api.CodeInternal, "the server did not shut down within %s: check its disk", shutdownTimeout)
}

// close shuts down Raft. It blocks for as long as the disk does.
func (s *Server) close() error { return errors.Join(s.core.Raft().Close(), s.stream.Close()) }
