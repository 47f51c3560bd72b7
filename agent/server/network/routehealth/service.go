// Package routehealth collects the edges' reports of failing routes. The leader writes to the state when a failure
// begins, changes or ends, and every screen reads it from there.
package routehealth

import (
	"context"

	"cube/agent/server/core/dispatcher"
	"cube/agent/server/core/peers"
	"cube/agent/server/core/replica"
	"cube/fsm"
	"cube/internal/model"
	"cube/internal/protocol/rpc"
)

// Service takes the edges' reports. It is safe for concurrent use.
type Service struct {
	replica    *replica.Replica
	peers      *peers.Service
	dispatcher *dispatcher.Service
	samples    SampleReader
	tracker    replica.LeaderLocal[*tracker]
}

// SampleReader asks the edges for their latest requests to a service. complete is false if one did not answer.
type SampleReader func(context.Context, *fsm.Snapshot, string) (_ []model.RequestSample, complete bool)

// New returns the service.
func New(r *replica.Replica, peers *peers.Service, dispatcher *dispatcher.Service, samples SampleReader) *Service {
	return &Service{replica: r, peers: peers, dispatcher: dispatcher, samples: samples}
}

// Lead keeps the state in line with the reports.
func (s *Service) Lead(l *replica.Leadership) {
	t := &tracker{State: s.replica.LoopState("routes"), samples: s.samples, reports: map[string]report{}}
	s.tracker.Set(l, t)
	l.Go(t.run)
}

// ReportRoutes implements rpc.Dispatcher.
func (s *Service) ReportRoutes(ctx context.Context, r *rpc.RouteReport) (*struct{}, error) {
	if err := s.dispatcher.AwaitTurn(ctx, r.Node); err != nil {
		return nil, err
	}
	return replica.CallLeader(ctx, s.replica, replica.NotWritten,
		func() (*struct{}, error) { return s.DeliverRoutes(ctx, r) },
		func(ctx context.Context, leader string) (*struct{}, error) {
			return s.peers.Peer(leader).DeliverRoutes(ctx, r)
		})
}

// DeliverRoutes implements rpc.Peer. Any node can claim to be an edge, so only those with the permission count.
func (s *Service) DeliverRoutes(_ context.Context, r *rpc.RouteReport) (*struct{}, error) {
	l, err := s.replica.CurrentLeadership()
	if err != nil {
		return nil, err
	}
	if s.replica.Snapshot().EdgeAllowed(r.Node) {
		s.tracker.Get(l).add(r)
	}
	return &struct{}{}, nil
}
