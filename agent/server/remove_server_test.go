package server

import (
	"fmt"
	"strings"
	"testing"

	"cube/api"
	"cube/fsm"
	"cube/internal/memnet"
)

func TestServerLeaves(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		c := newCluster(t)
		servers := c.three()
		leader := leaderOf(servers...)
		if err := leader.Leave(asOwner()); err != nil {
			t.Fatal(err)
		}
		if err := leader.halt(); err != nil {
			t.Errorf("the server that left returned %v", err)
		}
		var others []*member
		for _, m := range servers {
			if m != leader {
				others = append(others, m)
			}
		}
		next := leaderOf(others...)
		peers, err := next.RaftPeers(asOwner())
		if err != nil || len(peers) != 2 {
			t.Errorf("servers are %+v, %v", peers, err)
		}
		one := c.start(4, "alone", t.TempDir(), func(cfg *Config) { cfg.Dev = true })
		leaderOf(one)
		wantCode(t, one.Leave(asOwner()), api.CodeForbidden)
	})
}

// TestRemovePeer checks that a removed server notices its removal and does not disturb the others.
func TestRemovePeer(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		c := newCluster(t)
		servers := c.three()
		leader := leaderOf(servers...)
		var other *member
		for _, m := range servers {
			if m != leader {
				other = m
			}
		}
		other.until("up to date", func(s *fsm.Snapshot) bool { return s.ClusterID() != "" })
		wantCode(t, leader.RemovePeer(asOwner(), "nobody", api.WriteMeta{}), api.CodeNotFound)
		if err := leader.RemovePeer(asOwner(), other.cfg.ID, api.WriteMeta{}); err != nil {
			t.Fatal(err)
		}
		for {
			changed := other.LeaderChanged()
			if _, err := other.Health(asOwner()); api.CodeOf(err) == api.CodeNoLeader {
				break
			}
			<-changed
		}
		// Raft doesn't always deliver the removal. If it didn't, the server finds out when it asks for votes.
		_, err := other.DialRaft(t.Context(), leader.cfg.Advertise, leader.cfg.ID)
		if !strings.Contains(fmt.Sprint(err), "this server was removed from the cluster") {
			t.Errorf("the removed server was not told about its removal: %v", err)
		}
		leader.register(job("without", 1))
	})
}
