package client

import (
	"context"
	"net/netip"
	"time"

	"cube/api"
	"cube/internal/lib/backoff"
	"cube/internal/lib/rpc"
	"cube/internal/lib/signal"
)

// Tunnel is the node's end of the tunnel; see package client/tunnel. Its methods must be safe for concurrent use.
type Tunnel interface {
	// Fingerprint sets the node's Tunnel, if it has one, and the attributes that describe it.
	Fingerprint(*api.Node)
	// PeersVersion returns the version of the latest update that was applied.
	PeersVersion() string
	ApplyPeers(*rpc.PeersUpdate) error
	// Probe contacts the given private addresses, and returns those that don't respond.
	Probe(ctx context.Context, peers []netip.Addr) []netip.Addr
}

// followPeers relays the peer list from the server to Config.Tunnel until ctx is done. It leaves it to poll to notice
// that the server is of no use.
func (s *session) followPeers(ctx context.Context) error {
	for failures := 0; ctx.Err() == nil; {
		cluster := s.clusterState()
		u, err := s.conn.TunnelPeers(ctx, &rpc.PeersRequest{Node: s.c.id, Epoch: cluster.Epoch, Index: cluster.Index,
			Version: s.c.cfg.Tunnel.PeersVersion()})
		if err == nil {
			err = s.c.cfg.Tunnel.ApplyPeers(u)
		}
		if err != nil {
			if failures++; failures == 20 {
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

// probePeers starts a probe, and returns the channel that receives the silent peers.
func (c *Client) probePeers(ctx context.Context, peers []netip.Addr) <-chan []netip.Addr {
	silent := make(chan []netip.Addr, 1)
	if c.cfg.Tunnel == nil || len(peers) == 0 {
		close(silent)
	} else {
		go func() { silent <- c.cfg.Tunnel.Probe(ctx, peers[:min(len(peers), api.MaxProbedPeers)]) }()
	}
	return silent
}
