package client

import (
	"context"
	"net/netip"
	"sync"
	"time"

	"cube/api"
	"cube/internal/lib/backoff"
	"cube/internal/lib/signal"
	"cube/internal/model"
	"cube/internal/protocol/rpc"
)

// Tunnel is the node's end of the tunnel; see package tunnel. Its methods must be safe for concurrent use.
type Tunnel interface {
	// Fingerprint sets the node's Tunnel, if it has one, and the attributes that describe it.
	Fingerprint(*api.Node)
	// PeersVersion returns the version of the latest update that was applied.
	PeersVersion() string
	ApplyPeers(*rpc.PeersUpdate) error
	// Probe contacts the given private addresses, and returns those that don't respond.
	Probe(ctx context.Context, peers []netip.Addr) []netip.Addr
	// ProbeMTU sends them packets of all sizes, and returns the paths that only lose the large ones.
	ProbeMTU(ctx context.Context, peers []netip.Addr) []model.PathMTU
}

// followPeers relays the peer list from the server to Config.Tunnel until ctx is done. It retries after any error,
// and relies on poll to end the session if the server doesn't work.
func (s *session) followPeers(ctx context.Context) error {
	failures := 0
	for ctx.Err() == nil {
		cluster := s.clusterState()
		u, err := s.conn.TunnelPeers(ctx, &rpc.PeersRequest{Node: s.c.id, Epoch: cluster.Epoch, Index: cluster.Index,
			Version: s.c.cfg.Tunnel.PeersVersion()})
		if err == nil {
			err = s.c.cfg.Tunnel.ApplyPeers(u)
		}
		if err != nil {
			failures++
			if failures == followWarnAfter {
				s.log.Warn("failed to update the tunnel's peers, retrying", "server", s.addr, "error", err)
			}
			signal.Pause(ctx, backoff.Delay(followSpacing, 2*time.Second, failures))
			continue
		}
		failures = 0
		s.mu.Lock()
		if s.cluster.Epoch == cluster.Epoch {
			s.cluster.Index = max(s.cluster.Index, u.Index)
		}
		s.mu.Unlock()
	}
	return ctx.Err()
}

// probePeers starts the probes, and returns a function that waits for their results.
func (c *Client) probePeers(ctx context.Context, peers []netip.Addr) func() ([]netip.Addr, []model.PathMTU) {
	var silent []netip.Addr
	var small []model.PathMTU
	var probes sync.WaitGroup
	peers = peers[:min(len(peers), api.MaxProbedPeers)]
	if c.cfg.Tunnel != nil && len(peers) > 0 {
		probes.Go(func() { silent = c.cfg.Tunnel.Probe(ctx, peers) })
		probes.Go(func() { small = c.cfg.Tunnel.ProbeMTU(ctx, peers) })
	}
	return func() ([]netip.Addr, []model.PathMTU) {
		probes.Wait()
		return silent, small
	}
}
