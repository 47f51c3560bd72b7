package status

import (
	"context"
	"slices"
	"sync"
	"time"

	"cube/internal/model"
)

// ServerFacts implements rpc.Peer.
func (s *Service) ServerFacts(ctx context.Context, in *model.ServerFactsRequest) (*model.MachineFacts, error) {
	// I/O on a stalled disk can't be canceled, so use a goroutine that can be abandoned.
	collected := make(chan *model.MachineFacts, 1)
	go func() {
		facts := &model.MachineFacts{}
		if measure := s.cfg.MeasureHost; measure != nil {
			facts.HostFacts = measure(ctx, model.HostQuery{DataDir: s.cfg.DataDir, Sync: !s.cfg.Dev})
		}
		collected <- facts
	}()
	var facts *model.MachineFacts
	select {
	case facts = <-collected:
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	start := time.Now()
	var stores sync.WaitGroup
	if in.Stores {
		stores.Go(func() { facts.Stores = s.cfg.Stores(ctx) })
	}
	facts.Unreachable = s.unreachableServers(ctx)
	stores.Wait()
	facts.Took += time.Since(start)
	return facts, nil
}

// unreachableServers opens a new connection to every other server, since new firewall rules often don't affect
// established connections.
func (s *Service) unreachableServers(ctx context.Context) []string {
	peers := s.replica.Servers()
	failed := make([]string, len(peers))
	var all sync.WaitGroup
	for i, peer := range peers {
		if id := string(peer.ID); id != s.replica.ID() {
			all.Go(func() {
				if err := s.peers.Reach(ctx, id); err != nil {
					failed[i] = id
				}
			})
		}
	}
	all.Wait()
	return slices.DeleteFunc(failed, func(id string) bool { return id == "" })
}
