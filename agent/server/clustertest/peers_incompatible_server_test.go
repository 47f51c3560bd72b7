package clustertest

import (
	"testing"
	"time"

	"cube/api"
	"cube/fsm"
	"cube/internal/test/cubetest"
	"cube/internal/test/memnet"
)

// Upgrades need several builds, so TestRollingUpgrade in internal/test/e2e covers them.

func TestIncompatibleHello(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		servers := cubetest.Empty(t).StartThree()
		leader := cubetest.LeaderOf(servers...)
		if got := leader.Replica.FSMVersion(); got != fsm.LatestVersion {
			t.Errorf("a new cluster has FSM version %d", got)
		}
		for _, c := range []struct {
			versions   string
			fsmVersion uint16
			accepted   bool
		}{
			{fsm.StateVersions(), 0, true},
			{fsm.StateVersions() + ",99.1.1-abc", fsm.LatestVersion, true},
			{fsm.StateVersions() + ",99.1.1-abc", 99, false},
			{"1.1.1-abc", 1, false},
			{"", 0, false},
		} {
			h := cubetest.Successors(servers, leader)[0].Peers.Hello(leader.ID())
			h.StateVersions, h.FSMVersion = c.versions, c.fsmVersion
			if err := leader.Membership.CheckHello(h); (err == nil) != c.accepted {
				t.Errorf("%+v: got error %v", c, err)
			}
		}
	})
}

func TestNoBootstrapWithIncompatibleServer(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		c := cubetest.Empty(t)
		expectTwo := cubetest.Expect(2)
		first := c.StartServer(1, "s1", expectTwo)
		c.Gossip(api.Member{ID: c.Credentials("s2").Self().ID, Role: api.RoleServer, Status: api.MemberAlive,
			RPCAddr: cubetest.IP(2) + ":5556", Expect: 2, StateVersions: "1.1.1-abc"})
		time.Sleep(time.Minute)
		if peers := first.Replica.Servers(); len(peers) != 0 {
			t.Fatalf("bootstrapped a cluster of %v", peers)
		}
		cubetest.LeaderOf(first, c.StartServer(2, "s2", expectTwo))
	})
}
