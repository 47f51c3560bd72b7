// Package status reports on the whole cluster: its summary and problems, its metrics, the search, and the facts for the
// doctor. It only writes when each problem began.
package status

import (
	"context"

	"cube/agent/server/core/dispatcher"
	"cube/agent/server/core/members"
	"cube/agent/server/core/peers"
	"cube/agent/server/core/replica"
	"cube/agent/server/images"
	"cube/agent/server/machines/membership"
	"cube/agent/server/network/ingress"
	"cube/agent/server/operations/notify"
	"cube/agent/server/workloads/scheduling"
	"cube/api"
	"cube/internal/model"
)

// Reporter is a subsystem that has problems of its own.
type Reporter interface {
	// AddProblems appends those that the caller in ctx may see. It must not block.
	AddProblems(ctx context.Context, list []api.Problem) []api.Problem
}

// Config holds what the service reports on besides the state.
type Config struct {
	Reporters   []Reporter
	MeasureHost func(context.Context, model.HostQuery) model.HostFacts // optional
	Stores      func(context.Context) []model.StoreFacts
	Backups     func(context.Context) []api.BackupTarget
	Announce    func(*replica.Leadership, notify.Problems) error // called whenever the problems may have changed
	Failover    FailoverSource
	// ManagesVisitors reports whether DNS is known to send visitors to an edge only through records that Cube manages.
	ManagesVisitors func(*api.Node) bool
	DataDir         string
	Dev             bool
}

// Service implements api.StatusReader. It is safe for concurrent use.
type Service struct {
	replica    *replica.Replica
	roster     *members.Roster
	peers      *peers.Service
	dispatcher *dispatcher.Service
	scheduling *scheduling.Service
	images     *images.Service
	ingress    *ingress.Service
	membership *membership.Service
	cfg        Config

	// These hold the parts of the status and metrics that require scanning instances. They are computed for all
	// namespaces and filtered for each caller, so their cost doesn't depend on the number of callers.
	lossCache    *throttled[nodeLosses]
	problemCache *throttled[[]api.Problem]
	metricsCache *throttled[[]*JobMetrics]
	fineJobs     map[string]uint64 // see jobs.Problems; only used while problemCache is being computed

	diagnosing chan struct{} // serializes Diagnose calls so that they can't flood the nodes

	tracker replica.LeaderLocal[*tracker]
}

// New returns the service. The caller must run RefreshNodeLoss.
func New(r *replica.Replica, roster *members.Roster, peers *peers.Service,
	dispatcher *dispatcher.Service, scheduling *scheduling.Service, images *images.Service, ingress *ingress.Service,
	membership *membership.Service, cfg Config) *Service {
	return &Service{replica: r, roster: roster, peers: peers, dispatcher: dispatcher,
		scheduling: scheduling, images: images, ingress: ingress, membership: membership, cfg: cfg,
		lossCache: newThrottled[nodeLosses](), problemCache: newThrottled[[]api.Problem](),
		metricsCache: newThrottled[[]*JobMetrics](), diagnosing: make(chan struct{}, 1)}
}

// RefreshNodeLoss computes the node-loss check in the background if it is slow, until ctx is done.
func (s *Service) RefreshNodeLoss(ctx context.Context) error { return s.lossCache.run(ctx) }
