package link

import (
	"context"
	"time"

	"cube/internal/lib/backoff"
	"cube/internal/lib/signal"
	"cube/internal/protocol/rpc"
)

// followPeers relays the peer list from the server to Config.Tunnel until ctx is done. It retries after any error,
// and relies on poll to end the session if the server doesn't work.
func (s *session) followPeers(ctx context.Context) error {
	failures := 0
	for ctx.Err() == nil {
		cluster := s.ClusterState()
		u, err := s.conn.TunnelPeers(ctx, &rpc.PeersRequest{Node: s.cfg.NodeID, Epoch: cluster.Epoch,
			Index: cluster.Index, Version: s.cfg.Tunnel.PeersVersion()})
		if err == nil {
			err = s.cfg.Tunnel.ApplyPeers(u)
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
