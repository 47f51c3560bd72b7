// Package ingress tells nodes and edges where to send traffic, keeps the routes' certificates, and shows both to users.
// Package routing derives the endpoints, and package certificates talks to the authority.
package ingress

import (
	"context"
	"fmt"

	"github.com/hashicorp/go-hclog"

	"cube/agent/server/core/dispatcher"
	"cube/agent/server/core/keyring"
	"cube/agent/server/core/loop"
	"cube/agent/server/core/replica"
	"cube/agent/server/core/sessions"
	"cube/agent/server/network/certificates"
	"cube/agent/server/network/routing"
	"cube/api"
	"cube/fsm"
)

// Service implements api.Routing and api.Certificates. It is safe for concurrent use.
type Service struct {
	replica    *replica.Replica
	keyring    *keyring.Service
	dispatcher *dispatcher.Service
	dev        bool
	dial       certificates.Dial // optional
	logger     hclog.Logger

	routing    *routing.Cache
	followRate sessions.Rate // rate of routing updates, not counting those for edges
	edgeSets   certificates.EdgeSets

	problemsByJob ProblemSource
}

// ProblemSource returns the entries of the cluster's list of problems that concern each job, worst first.
type ProblemSource func(context.Context, *fsm.Snapshot) (map[string][]api.Problem, error)

// TakeProblemsFrom must be called before the service is used. The list's owner is built later, as it needs all others.
func (s *Service) TakeProblemsFrom(source ProblemSource) { s.problemsByJob = source }

// New returns the service. The caller must run TrackEndpoints.
func New(r *replica.Replica, keyring *keyring.Service, dispatcher *dispatcher.Service, dev bool,
	dial certificates.Dial, logger hclog.Logger) *Service {
	s := &Service{replica: r, keyring: keyring, dispatcher: dispatcher, dev: dev, dial: dial, logger: logger}
	s.routing = routing.New(s.replica.Machine())
	return s
}

// Lead orders and renews certificates, and gives a cluster on one machine its edge.
func (s *Service) Lead(l *replica.Leadership) {
	automatic := &loop.Follower[*certificates.ACMELoop]{Leadership: l.Context(), Machine: s.replica.Machine(),
		Part: func(settings *api.Settings) any { return settings.ACME },
		Build: func(_ context.Context, snapshot *fsm.Snapshot) *certificates.ACMELoop {
			return &certificates.ACMELoop{State: s.replica.LoopState("acme"), Authority: *s.authority(snapshot),
				ClusterKey: s.keyring.ClusterKey, AwaitEdges: s.AwaitEdges, Dial: s.dial}
		},
		Work: func(ctx context.Context, acme *certificates.ACMELoop) error { return acme.Run(ctx) }}
	l.Go(automatic.Run)
	custom := &certificates.CustomLoop{State: s.replica.LoopState("certificates"), ClusterKey: s.keyring.ClusterKey,
		ReadSecret: s.keyring.CurrentSecret}
	l.Go(custom.Run)
	l.Go(s.startLocalEdge)
}

func (s *Service) authority(snapshot *fsm.Snapshot) *certificates.Authority {
	return certificates.NewAuthority(s.keyring.Settings(snapshot).ACME, s.dev)
}

// TrySettings implements settings.Subsystem.
func (s *Service) TrySettings(ctx context.Context, old, next *api.Settings) error {
	if err := s.tryUIHost(ctx, old, next); err != nil {
		return err
	}
	key, err := s.keyring.ClusterKey()
	if err != nil {
		return err
	}
	before := certificates.NewAuthority(old.ACME, s.dev)
	if err := certificates.NewAuthority(next.ACME, s.dev).Try(ctx, before, s.replica.Snapshot(), key); err != nil {
		return fmt.Errorf("acme: %w", err)
	}
	return nil
}

// TrackEndpoints keeps the endpoints of followed services up to date, until ctx is done.
func (s *Service) TrackEndpoints(ctx context.Context) error { return s.routing.Run(ctx) }
