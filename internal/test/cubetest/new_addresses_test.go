//go:build !race

// While hashicorp/raft changes a peer's address, it reads that peer's ID without the lock (updateLastAppended, up to
// v1.8.0; its issue 681 is about two similar reads). The ID stays the same, but the detector can't be told so.

package cubetest

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"time"

	"cube/api"
	"cube/internal/test/memnet"
	"cube/internal/test/tier"
)

func TestServersReturnAtOtherAddresses(t *testing.T) {
	tier.Slow(t)
	for name, addresses := range map[string][]string{
		"alone":   {"10.0.2.1"},
		"new":     {"10.0.2.1", "10.0.2.2", "10.0.2.3"},
		"swapped": {"10.0.0.2", "10.0.0.3", "10.0.0.1"},
	} {
		t.Run(name, func(t *testing.T) {
			memnet.Bubble(t, func(t *testing.T) {
				c := New(t, len(addresses), 1)
				c.NodesReady(1, time.Minute)
				for _, s := range c.Servers {
					c.Net.Crash(s.IP, memnet.Reset)
				}
				for _, s := range c.Servers {
					s.Crash()
				}
				for i, s := range c.Servers {
					c.Move(s, addresses[i])
				}
				c.Move(c.Clients[0], "10.0.3.1")
				for _, s := range c.Servers {
					c.writesAt(s, 0, 30*time.Second)
					c.Eventually("the new address in Raft", 10*time.Second, func(ctx context.Context) error {
						peers, err := s.API().RaftPeers(ctx)
						if !slices.ContainsFunc(peers, func(p api.RaftPeer) bool {
							return p.Name == s.Name && p.Address == s.IP+":5556" && p.Voter
						}) {
							return fmt.Errorf("got %+v, %v", peers, err)
						}
						return nil
					})
				}
				c.NodesReady(1, time.Minute)
			})
		})
	}
}
