package server

import (
	"context"
	"math/rand/v2"
	"time"

	"cube/agent/server/routing"
	"cube/api"
)

// Follow implements api.Dispatcher. Any server can serve the request from its local state.
func (s *Server) Follow(ctx context.Context, r *api.FollowRequest) (*api.RoutingUpdate, error) {
	if err := s.awaitEpoch(ctx, r.Epoch, r.Index); err != nil {
		return nil, err
	}
	call := s.routing.Begin(r.Node)
	defer call.Close()
	timeout := time.NewTimer(pollWait + rand.N(pollWait/10))
	defer timeout.Stop()
	if r.Edge {
		return s.followAsEdge(ctx, call, r, timeout.C)
	}
	if err := call.Subscribe(ctx, r.Names[:min(len(r.Names), api.MaxFollowedNames)]); err != nil {
		return nil, err
	}
	for {
		u, err := serviceChanges(ctx, call, s.machine.Snapshot().Node(r.Node), false)
		if err != nil {
			return nil, err
		}
		if len(u.Services) > 0 {
			now := time.Now()
			s.followRate.Count(now)
			call.Pace(s.followRate.Spacing(s.registry.Len(), now))
			return u, nil
		}
		select {
		case <-call.Changed():
		case <-timeout.C:
			return u, nil
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
}

// awaitEpoch is like awaitState for an index from the given epoch. Indexes can't be compared across epochs.
func (s *Server) awaitEpoch(ctx context.Context, epoch uint32, index uint64) error {
	switch snapshot := s.machine.Snapshot(); {
	case snapshot.Epoch() < epoch:
		return api.Errorf(api.CodeUnavailable, "this server has not restored the latest snapshot. Try another server")
	case snapshot.Epoch() == epoch && snapshot.Index() < index:
		return s.awaitState(ctx, index)
	}
	return nil
}

func serviceChanges(ctx context.Context, call *routing.Call, node *api.Node, edge bool) (*api.RoutingUpdate, error) {
	if node == nil {
		return nil, api.Errorf(api.CodeUnavailable, "the node has not registered yet")
	}
	services, snapshot, err := call.Changes(ctx, node, edge)
	if err != nil {
		return nil, err
	}
	return &api.RoutingUpdate{Epoch: snapshot.Epoch(), Index: snapshot.Index(), Services: services}, nil
}
