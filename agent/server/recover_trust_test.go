package server

import (
	"testing"

	"github.com/hashicorp/go-hclog"

	"cube/agent/server/replica"
	"cube/fsm"
	"cube/internal/memnet"
)

// TestRecoveredServerStartsEpoch checks that a recovered server starts a new epoch. The lost servers may have assigned
// IDs that it does not know.
func TestRecoveredServerStartsEpoch(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		c := newCluster(t)
		servers := c.three()
		leader := leaderOf(servers...)
		leader.register(job("web", 1))
		for _, m := range servers {
			m.until("registered", func(s *fsm.Snapshot) bool { return s.Job("web") != nil })
		}
		for _, m := range servers {
			m.kill()
		}
		left := servers[1]
		if _, err := replica.Recover(left.dir, hclog.NewNullLogger()); err != nil {
			t.Fatal(err)
		}
		c.net.Restart(left.ip)
		left = c.start(2, left.cfg.ID, left.dir, nil)
		leaderOf(left).until("in a new epoch", func(s *fsm.Snapshot) bool {
			return s.Job("web") != nil && s.Epoch() == 1
		})
		if err := left.halt(); err != nil {
			t.Fatal(err)
		}
		left = c.start(2, left.cfg.ID, left.dir, nil)
		leaderOf(left).register(job("later", 1))
		if epoch := left.Snapshot().Epoch(); epoch != 1 {
			t.Errorf("after a restart the epoch is %d, want 1", epoch)
		}
	})
}
