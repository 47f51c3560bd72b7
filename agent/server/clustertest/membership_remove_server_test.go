package clustertest

import (
	"fmt"
	"strings"
	"testing"

	"cube/api"
	"cube/fsm"
	"cube/internal/test/cubetest"
	"cube/internal/test/memnet"
)

func TestServerLeaves(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		c := cubetest.Empty(t)
		servers := c.StartThree()
		leader := cubetest.LeaderOf(servers...)
		if err := leader.Membership.Leave(cubetest.AsOwner()); err != nil {
			t.Fatal(err)
		}
		if err := leader.Stop(); err != nil {
			t.Errorf("the server that left returned %v", err)
		}
		var others []*cubetest.Server
		for _, m := range servers {
			if m != leader {
				others = append(others, m)
			}
		}
		next := cubetest.LeaderOf(others...)
		peers, err := next.Membership.RaftPeers(cubetest.AsOwner())
		if err != nil || len(peers) != 2 {
			t.Errorf("servers are %+v, %v", peers, err)
		}
		one := c.StartServer(4, "alone", cubetest.Dev)
		cubetest.LeaderOf(one)
		cubetest.WantCode(t, one.Membership.Leave(cubetest.AsOwner()), api.CodeForbidden)
	})
}

// TestRemovePeer checks that a removed server notices its removal and does not disturb the others.
func TestRemovePeer(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		c := cubetest.Empty(t)
		servers := c.StartThree()
		leader := cubetest.LeaderOf(servers...)
		var other *cubetest.Server
		for _, m := range servers {
			if m != leader {
				other = m
			}
		}
		other.Until("up to date", func(s *fsm.Snapshot) bool { return s.ClusterID() != "" })
		cubetest.WantCode(t, leader.Membership.RemovePeer(cubetest.AsOwner(), "nobody", api.ServerRemoval{},
			api.WriteMeta{}), api.CodeNotFound)
		if err := leader.Membership.RemovePeer(cubetest.AsOwner(), other.ID(), api.ServerRemoval{},
			api.WriteMeta{}); err != nil {
			t.Fatal(err)
		}
		for {
			changed := other.Replica.LeaderChanged()
			if _, err := other.Membership.Health(cubetest.AsOwner()); api.CodeOf(err) == api.CodeNoLeader {
				break
			}
			<-changed
		}
		// Raft doesn't always deliver the removal. If it didn't, the server finds out when it asks for votes.
		_, err := other.Peers.DialRaft(t.Context(), leader.Config.Advertise, leader.ID())
		if !strings.Contains(fmt.Sprint(err), "this server was removed from the cluster") {
			t.Errorf("the removed server was not told about its removal: %v", err)
		}
		leader.Register(cubetest.Job("without", 1))
	})
}
