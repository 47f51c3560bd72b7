// Package server builds a Cube server from its subsystems, runs them, and tells them when to lead. Each subsystem is a
// package that owns its state, its endpoints and its leader loops. The folders below this one group them by subject:
// core, images, machines, network, security, storage, workloads and operations. Each only imports those before it.
//
// The server does not serve HTTP itself: package httpapi hands each subsystem to its routes, and sessions are served by
// the handler passed to Run. Leader-only methods return CodeNotLeader on followers, so that the handler can forward the
// request.
//
// DESIGN.md explains the decisions behind this package and lists the long-lived goroutines. Each group has one too.
package server

import (
	"context"
	"errors"
	"path/filepath"
	"time"

	"golang.org/x/sync/errgroup"

	"cube/agent/server/core/audit"
	"cube/agent/server/core/clock"
	"cube/agent/server/core/dispatcher"
	"cube/agent/server/core/keyring"
	"cube/agent/server/core/members"
	"cube/agent/server/core/peers"
	"cube/agent/server/core/raftnode"
	"cube/agent/server/core/replica"
	"cube/agent/server/core/sessions"
	"cube/agent/server/images"
	"cube/agent/server/images/imagestore"
	"cube/agent/server/machines/leases"
	"cube/agent/server/machines/membership"
	"cube/agent/server/machines/nodes"
	"cube/agent/server/network/edgedns"
	"cube/agent/server/network/ingress"
	"cube/agent/server/network/refusals"
	"cube/agent/server/network/routehealth"
	"cube/agent/server/operations/charts"
	"cube/agent/server/operations/logsearch"
	"cube/agent/server/operations/notify"
	"cube/agent/server/operations/settings"
	"cube/agent/server/operations/status"
	"cube/agent/server/security/access"
	"cube/agent/server/security/secrets"
	"cube/agent/server/security/sso"
	"cube/agent/server/storage/backup"
	"cube/agent/server/storage/recovery"
	"cube/agent/server/storage/snapshots"
	"cube/agent/server/storage/standby"
	"cube/agent/server/storage/volumebackup"
	"cube/agent/server/storage/volumes"
	"cube/agent/server/workloads/autoscale"
	"cube/agent/server/workloads/deployments"
	"cube/agent/server/workloads/events"
	"cube/agent/server/workloads/jobs"
	"cube/agent/server/workloads/namespaces"
	"cube/agent/server/workloads/previews"
	"cube/agent/server/workloads/rebalance"
	"cube/agent/server/workloads/scheduling"
	"cube/api"
	"cube/internal/protocol/generation"
	"cube/internal/protocol/session"
)

// shutdownTimeout is how long to wait for goroutines to exit during shutdown. After a disk failure, some of them
// may be blocked on I/O forever.
const shutdownTimeout = 10 * time.Second

// Server is a Cube server. Its fields never change after New, and all subsystems are safe for concurrent use.
type Server struct {
	cfg    Config
	stream *raftnode.Stream

	// A subsystem only uses those that are listed before it.
	Roster        *members.Roster
	Replica       *replica.Replica
	Peers         *peers.Service
	Clock         *clock.Service
	Keyring       *keyring.Service
	Audit         *audit.Service
	Dispatcher    *dispatcher.Service
	Events        *events.Service
	Scheduling    *scheduling.Service
	Images        *images.Service
	Ingress       *ingress.Service
	Access        *access.Service
	SSO           *sso.Service
	Volumes       *volumes.Service
	Secrets       *secrets.Service
	Leases        *leases.Service
	Membership    *membership.Service
	Snapshots     *snapshots.Service
	Notify        *notify.Service
	Backups       *backup.Service
	VolumeBackups *volumebackup.Service
	Standbys      *standby.Service
	Recovery      *recovery.Service
	Nodes         *nodes.Service
	Rebalance     *rebalance.Service
	Autoscale     *autoscale.Service
	Deployments   *deployments.Service
	Namespaces    *namespaces.Service
	Previews      *previews.Service
	Refusals      *refusals.Service
	RouteHealth   *routehealth.Service
	EdgeDNS       *edgedns.Service
	Settings      *settings.Service
	Charts        *charts.Service
	LogSearch     *logsearch.Service
	Jobs          *jobs.Service
	Status        *status.Service
}

// New opens the data directory and starts Raft. It fails if the directory has lost data or belongs to another server.
// The caller must call Run exactly once; Run releases all resources when it returns.
func New(cfg Config) (*Server, error) {
	if err := cfg.complete(); err != nil {
		return nil, err
	}
	s := &Server{cfg: cfg}
	s.buildBeforeRaft()
	err := s.Replica.Open(raftnode.Config{Dir: cfg.DataDir, Stream: s.stream, Timing: cfg.timing(),
		NoSync: cfg.Dev || cfg.Faults.NoSync, AfterApply: cfg.AfterApply, BeforeWrite: cfg.Faults.BeforeWrite})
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

// buildBeforeRaft creates the subsystems that Raft uses, or that observe its first entry.
func (s *Server) buildBeforeRaft() {
	c := &s.cfg
	registry := sessions.NewRegistry()
	s.Roster = members.NewRoster(c.Membership.Members(), registry.Probe)
	s.Replica = replica.New(replica.Self{ID: c.ID, Name: c.Name, Address: c.Advertise, Addresses: c.Addresses},
		s.Roster, c.Logger)
	s.Peers = peers.New(s.Replica, s.Roster, c.Credentials, peers.Config{Dial: c.Dial, Gossip: c.Membership,
		Joining: c.Joining, BootstrapExpect: c.BootstrapExpect}, c.Logger)
	s.stream = raftnode.NewStream(c.Advertise, s.Peers.DialRaft)
	s.Clock = clock.New(s.Replica, s.Peers, c.Faults.ClockSkew, c.Logger)
	s.Keyring = keyring.New(s.Replica, s.Peers, c.Credentials)
	s.Dispatcher = dispatcher.New(s.Replica, s.Peers, registry, c.Logger)
	s.Events = events.New(s.Replica, s.Dispatcher)
	s.Ingress = ingress.New(s.Replica, s.Keyring, s.Dispatcher, c.Dev, c.Faults.DialACME, c.Logger)
	s.Scheduling = scheduling.New(s.Replica, s.Dispatcher)
	s.Rebalance = rebalance.New(s.Replica, s.Scheduling)
}

// buildAfterRaft creates all other subsystems.
func (s *Server) buildAfterRaft(blobs *imagestore.Store) {
	c := &s.cfg
	s.Audit = audit.New(s.Replica, s.Peers, c.DataDir, c.Dev || c.Faults.NoSync, c.Logger)
	s.Images = images.New(s.Replica, s.Peers, s.Dispatcher, s.Roster, blobs, c.Logger)
	s.Access = access.New(s.Replica, s.Peers, s.Keyring, s.Audit, s.Ingress, c.Dev)
	s.SSO = sso.New(s.Replica, s.Keyring, s.Audit, s.Ingress, s.Access, c.Dial, c.Logger)
	s.Access.CheckClaimsWith(s.SSO.CheckGrantee)
	s.Volumes = volumes.New(s.Replica, s.Roster, s.Audit, s.Dispatcher, c.Dial)
	s.Volumes.MissingImage = s.Images.MissingImage
	s.Replica.InspectWith(s.Volumes)
	s.Secrets = secrets.New(s.Replica, s.Keyring, s.Audit, s.Access)
	s.Leases = leases.New(s.Replica, s.Peers, s.Dispatcher)
	s.Membership = membership.New(s.Replica, s.Roster, c.Credentials, s.Peers, s.Keyring, s.Audit,
		s.Dispatcher, s.Images, membership.Config{Listener: c.Listener, Stream: s.stream,
			Gossip: c.Membership, Networks: c.Networks, Version: c.Version, Dev: c.Dev, ServeLeases: s.Leases.Serve,
			Generations: generation.OpenTable(c.DataDir, c.Dev || c.Faults.NoSync)}, c.Logger)
	s.Snapshots = snapshots.New(s.Replica, s.Peers, s.Keyring, s.Audit, c.DataDir, c.Logger)
	s.Notify = notify.NewService(s.Replica, s.Keyring, s.Audit, c.Dial)
	s.Backups = backup.New(s.Replica, s.Keyring, s.Audit, s.Snapshots, s.Images, c.DataDir, c.Logger)
	s.Backups.WrapStore = c.Faults.WrapStore
	s.Images.FallBackTo(s.Backups.FindLayer)
	s.VolumeBackups = volumebackup.New(s.Replica, s.Keyring, s.Audit, s.Dispatcher, s.Backups, c.DataDir, c.Logger)
	s.VolumeBackups.Volumes = s.Volumes
	s.VolumeBackups.Restic = c.Faults.Restic
	s.Recovery = recovery.New(s.Replica, s.Dispatcher, s.Leases, s.Volumes, s.VolumeBackups)
	s.Standbys = standby.New(s.Replica, s.Dispatcher,
		standby.Config{Missing: s.Recovery.Missing, MissingImage: s.Images.MissingImage})
	s.Volumes.StandbyStatus = s.Standbys.Status
	s.Nodes = nodes.New(s.Replica, s.Roster, s.Dispatcher, s.Membership)
	s.Autoscale = autoscale.New(s.Replica, s.Dispatcher, c.Logger)
	s.Deployments = deployments.New(s.Replica, s.Ingress.ReadRequestSamples)
	s.Namespaces = namespaces.New(s.Replica)
	s.Previews = previews.New(s.Replica, s.Volumes)
	s.Refusals = refusals.New(s.Replica, s.Peers, s.Dispatcher)
	s.RouteHealth = routehealth.New(s.Replica, s.Peers, s.Dispatcher, s.Ingress.ReadRequestSamples)
	s.EdgeDNS = edgedns.New(s.Replica, s.Keyring, s.Audit, c.Dial)
	// The webhooks come last, so that settings that fail for another reason send no test message.
	s.Settings = settings.New(s.Replica, s.Keyring, s.Audit, s.Ingress, s.Backups, s.EdgeDNS, s.SSO, s.Notify)
	s.Charts = charts.New(s.Replica, s.Dispatcher)
	s.LogSearch = logsearch.New(s.Replica, s.Dispatcher)
	s.Jobs = jobs.New(s.Replica, s.Keyring, s.Audit, s.Dispatcher, s.Scheduling,
		s.Ingress, s.Access, s.Volumes, s.Secrets, s.Autoscale, s.Refusals,
		s.VolumeBackups, s.Images)
	s.Status = status.New(s.Replica, s.Roster, s.Peers, s.Dispatcher, s.Scheduling,
		s.Images, s.Ingress, s.Membership, status.Config{
			Reporters: []status.Reporter{s.Backups, s.Notify, s.Refusals, s.Images, s.Membership, s.EdgeDNS,
				s.Recovery, s.Standbys},
			MeasureHost: c.MeasureHost, Stores: s.Backups.StoreFacts, Backups: s.Backups.BackupStatus,
			Failover: s.Recovery.Forecast, ManagesVisitors: s.EdgeDNS.ManagesVisitors,
			Announce: s.Notify.Announce, DataDir: c.DataDir, Dev: c.Dev})
	s.Ingress.TakeProblemsFrom(s.Status.ProblemsByJob)
	s.Jobs.TakeProblemsFrom(s.Status.ProblemsByJob, s.Status.OwnProblems)
	s.Jobs.TakeFailoverFrom(s.Recovery)
	s.Jobs.TakeServerLossFrom(s.Status.ServerLoss)
}

// Run runs the server until ctx is done, the server is removed, or a fatal error occurs, such as a stalled disk or a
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
		s.Replica.RunRaft,
		s.Replica.Raft().AwaitFailure,
		s.Replica.WatchLeader,
		func(ctx context.Context) error { return s.Replica.ServeLeadership(ctx, leader{s}) },
		func(ctx context.Context) error { return s.Roster.Run(ctx, s.cfg.Membership.Events()) },
		s.Peers.MaybeBootstrap,
		s.Peers.AdvertiseClusterID,
		func(ctx context.Context) error { return s.Clock.FollowTime(ctx, s.Membership.RenewOwnCertificate) },
		s.Audit.WriteFiles,
		s.Audit.WriteRefusals,
		s.Dispatcher.ReportSessions,
		s.Dispatcher.ForwardReports,
		s.Dispatcher.TrackTunnelPeers,
		s.Ingress.TrackEndpoints,
		s.Images.Maintain,
		s.Charts.CopyHistory,
		s.Backups.MarkDisks,
		s.Status.RefreshNodeLoss,
		s.Membership.WatchMembers,
		s.Membership.WatchRemoval,
		s.Membership.AwaitRebuild,
		s.Membership.SaveGenerations,
		func(ctx context.Context) error { return s.Membership.AcceptConnections(ctx, handler) },
	} {
		g.Go(func() error { return work(run) })
	}
	g.Go(func() error {
		select {
		case <-ctx.Done():
		case <-s.Membership.Left():
		case <-run.Done():
			return nil
		}
		s.Replica.TransferLeadership()
		stop()
		return nil
	})
	ended := make(chan error, 1)
	go func() {
		err := g.Wait()
		s.Membership.Wait()
		s.Peers.Close()
		ended <- errors.Join(err, s.close())
	}()
	<-run.Done()
	// A follower whose disk has stalled still answers heartbeats, so a write can wait for it forever. Without its
	// connections, the leader steps down and fails such writes.
	disconnect := time.AfterFunc(shutdownTimeout/5, func() { s.stream.Close() })
	defer disconnect.Stop()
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
func (s *Server) close() error { return errors.Join(s.Replica.Raft().Close(), s.stream.Close()) }
