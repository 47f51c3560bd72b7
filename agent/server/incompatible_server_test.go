package server

import (
	"testing"
	"time"

	"cube/api"
	"cube/fsm"
	"cube/internal/memnet"
)

// Upgrades need several builds, so TestRollingUpgrade in internal/e2e covers them.

func TestIncompatibleHello(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		servers := newCluster(t).three()
		leader := leaderOf(servers...)
		if got := leader.FSMVersion(); got != fsm.LatestVersion {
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
			h := successors(servers, leader)[0].Hello(leader.cfg.ID)
			h.StateVersions, h.FSMVersion = c.versions, c.fsmVersion
			if err := leader.CheckHello(h); (err == nil) != c.accepted {
				t.Errorf("%+v: got error %v", c, err)
			}
		}
	})
}

func TestNoBootstrapWithIncompatibleServer(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		c := newCluster(t)
		c.board.say(api.Member{ID: c.credentials("s2").Self().ID, Role: api.RoleServer, Status: api.MemberAlive,
			RPCAddr: ip(2) + ":5556", Expect: 2, StateVersions: "1.1.1-abc"})
		expectTwo := func(cfg *Config) { cfg.BootstrapExpect = 2 }
		first := c.start(1, "s1", t.TempDir(), expectTwo)
		time.Sleep(time.Minute)
		if peers := first.Servers(); len(peers) != 0 {
			t.Fatalf("bootstrapped a cluster of %v", peers)
		}
		leaderOf(first, c.start(2, "s2", t.TempDir(), expectTwo))
	})
}
