// Package ingress tells nodes and edges where to send traffic, keeps the routes' certificates, and shows both to users.
// Package routing derives the endpoints, and package certificates talks to the authority.
package ingress

import (
	"context"

	"github.com/hashicorp/go-hclog"

	"cube/agent/server/certificates"
	"cube/agent/server/dispatcher"
	"cube/agent/server/keyring"
	"cube/agent/server/replica"
	"cube/agent/server/routing"
	"cube/agent/server/sessions"
)

// Service implements api.Routing and api.Certificates. It is safe for concurrent use.
type Service struct {
	replica    *replica.Replica
	keyring    *keyring.Service
	dispatcher *dispatcher.Service
	acme       certificates.Authority
	logger     hclog.Logger

	routing    *routing.Cache
	followRate sessions.Rate // rate of routing updates, not counting those for edges
	edgeSets   certificates.EdgeSets
}

// New returns the service. The caller must run TrackEndpoints.
func New(r *replica.Replica, keyring *keyring.Service, dispatcher *dispatcher.Service, acme certificates.Authority,
	logger hclog.Logger) *Service {
	s := &Service{replica: r, keyring: keyring, dispatcher: dispatcher, acme: acme, logger: logger}
	s.edgeSets.Authority = acme
	s.routing = routing.New(s.replica.Machine())
	return s
}

// Lead orders and renews certificates, and gives a cluster on one machine its edge.
func (s *Service) Lead(l *replica.Leadership) {
	automatic := &certificates.ACMELoop{State: s.replica.LoopState("acme"), Authority: s.acme,
		ClusterKey: s.keyring.ClusterKey, AwaitEdges: s.AwaitEdges}
	l.Go(automatic.Run)
	custom := &certificates.CustomLoop{State: s.replica.LoopState("certificates"), ClusterKey: s.keyring.ClusterKey,
		ReadSecret: s.keyring.CurrentSecret}
	l.Go(custom.Run)
	l.Go(s.startLocalEdge)
}

// TrackEndpoints keeps the endpoints of followed services up to date, until ctx is done.
func (s *Service) TrackEndpoints(ctx context.Context) error { return s.routing.Run(ctx) }
