// Package dispatcher is the servers' side of the nodes' sessions. It registers nodes, answers their polls, commits
// their reports, and finds the way to a node for calls in the other direction.
package dispatcher

import (
	"context"
	"slices"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"

	"cube/agent/server/core/peers"
	"cube/agent/server/core/replica"
	"cube/agent/server/core/sessions"
	"cube/fsm"
	"cube/internal/protocol/rpc"
	"cube/internal/protocol/session"
)

// Service serves the nodes that are connected to this server. It is safe for concurrent use.
type Service struct {
	replica  *replica.Replica
	peers    *peers.Service
	registry *sessions.Registry
	logger   hclog.Logger

	forwarder  *batcher[*rpc.Report, rpc.ReportOutcome] // forwards node reports to the leader
	reportRate sessions.Rate
	pollRate   sessions.Rate // rate of polls that returned changes
	commitRate sessions.Rate // rate of all nodes' reports, on the leader
	specs      *specCache
	refused    refusedClients
	writes     writeBudgets
	tunnels    peerFeed

	expected  replica.LeaderLocal[expectedNodes]
	moved     replica.LeaderLocal[*movedNodes]
	directory replica.LeaderLocal[*sessions.Directory]
	reports   replica.LeaderLocal[*batcher[[]fsm.NodeReport, commitResult]]

	reportCount, entryCount atomic.Uint64
}

// New returns the service. The caller must run ReportSessions, ForwardReports and TrackTunnelPeers.
func New(r *replica.Replica, peers *peers.Service, registry *sessions.Registry, logger hclog.Logger) *Service {
	forwarder := newForwarder()
	forwarder.isUrgent = func(in *rpc.Report) bool { return leavesRotation(r.Snapshot(), in.Node, in.Statuses) }
	return &Service{replica: r, peers: peers, registry: registry, logger: logger, forwarder: forwarder,
		specs: newSpecCache(rpc.EncodeJob)}
}

// Lead tracks the sessions of all servers, and commits the nodes' reports.
func (s *Service) Lead(l *replica.Leadership) {
	s.directory.Set(l, sessions.NewDirectory(s.replica.ID(), time.Now()))
	s.expected.Set(l, newExpectedNodes(s.replica.Snapshot()))
	s.moved.Set(l, new(movedNodes))
	reports := newCommitter()
	reports.isUrgent = func(list []fsm.NodeReport) bool {
		snapshot := s.replica.Snapshot()
		return slices.ContainsFunc(list, func(r fsm.NodeReport) bool {
			return leavesRotation(snapshot, r.Node, r.Statuses)
		})
	}
	s.reports.Set(l, reports)
	l.Go(func(ctx context.Context) error { return reports.run(ctx, s.commitReports) })
}

// ReportSessions tells the leader which nodes are connected to this server, until ctx is done.
func (s *Service) ReportSessions(ctx context.Context) error { return s.reporter().Run(ctx) }

// ForwardReports sends the nodes' reports to the leader in batches, until ctx is done.
func (s *Service) ForwardReports(ctx context.Context) error {
	return s.forwarder.run(ctx, s.forwardBatch)
}

// AddSession registers the session of an authenticated node. The caller must call remove when the session has ended.
func (s *Service) AddSession(h session.Hello, link *session.Session) (remove func()) {
	unregister := s.registry.Add(h.Sender, h.Incarnation, link)
	return func() {
		s.writes.forget(h.Sender)
		unregister()
	}
}

// Registry returns the nodes that are connected to this server.
func (s *Service) Registry() *sessions.Registry { return s.registry }

// Directory returns what the leader knows about the sessions of all nodes.
func (s *Service) Directory(l *replica.Leadership) *sessions.Directory { return s.directory.Get(l) }

// ReportCounts returns how many reports this server has received as the leader, and how many log entries they took.
func (s *Service) ReportCounts() (reports, entries uint64) {
	return s.reportCount.Load(), s.entryCount.Load()
}
