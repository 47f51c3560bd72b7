// Package status reports on the whole cluster: its summary and problems, its metrics, the search, and the facts for the
// doctor. It only reads.
package status

import (
	"context"

	"cube/agent/server/dispatcher"
	"cube/agent/server/images"
	"cube/agent/server/ingress"
	"cube/agent/server/loop"
	"cube/agent/server/members"
	"cube/agent/server/membership"
	"cube/agent/server/peers"
	"cube/agent/server/replica"
	"cube/agent/server/scheduling"
	"cube/api"
	"cube/internal/lib/model"
)

// Reporter is a subsystem that has a part in the cluster's status.
type Reporter interface {
	// AddStatus adds what the caller in ctx may see.
	AddStatus(ctx context.Context, out *api.ClusterStatus)
}

// Config holds what the service reports on besides the state.
type Config struct {
	Reporters   []Reporter
	MeasureHost func(context.Context, model.HostQuery) model.HostFacts // optional
	Stores      func(context.Context) []model.StoreFacts
	Directories func(context.Context) []model.StoreFacts // only the stores that are directories
	DataDir     string
	Dev         bool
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

	cache      *cache
	diagnosing chan struct{} // serializes Diagnose calls so that they can't flood the nodes

	directories replica.LeaderLocal[*loop.Follower[*directoryCheck]]
}

// New returns the service. The caller must run RefreshNodeLoss.
func New(r *replica.Replica, roster *members.Roster, peers *peers.Service,
	dispatcher *dispatcher.Service, scheduling *scheduling.Service, images *images.Service, ingress *ingress.Service,
	membership *membership.Service, cfg Config) *Service {
	return &Service{replica: r, roster: roster, peers: peers, dispatcher: dispatcher,
		scheduling: scheduling, images: images, ingress: ingress, membership: membership, cfg: cfg, cache: newCache(),
		diagnosing: make(chan struct{}, 1)}
}

// RefreshNodeLoss computes the node-loss check in the background if it is slow, until ctx is done.
func (s *Service) RefreshNodeLoss(ctx context.Context) error { return s.cache.nodeLoss.run(ctx) }
