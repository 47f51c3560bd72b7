package clustertest

import (
	"testing"

	"github.com/hashicorp/go-hclog"

	"cube/agent/server/core/replica"
	"cube/fsm"
	"cube/internal/test/cubetest"
	"cube/internal/test/memnet"
)

// TestRecoveredServerStartsEpoch checks that a recovered server starts a new epoch. The lost servers may have assigned
// IDs that it does not know.
func TestRecoveredServerStartsEpoch(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		c := cubetest.Empty(t)
		servers := c.StartThree()
		leader := cubetest.LeaderOf(servers...)
		leader.Register(cubetest.Job("web", 1))
		for _, m := range servers {
			m.Until("registered", func(s *fsm.Snapshot) bool { return s.Job("web") != nil })
		}
		for _, m := range servers {
			m.Crash()
		}
		left := servers[1]
		if _, err := replica.Recover(left.Config.DataDir, hclog.NewNullLogger()); err != nil {
			t.Fatal(err)
		}
		cubetest.Alone(left)
		left.Return()
		cubetest.LeaderOf(left).Until("in a new epoch", func(s *fsm.Snapshot) bool {
			return s.Job("web") != nil && s.Epoch() == 1
		})
		if err := left.Stop(); err != nil {
			t.Fatal(err)
		}
		left.Start()
		cubetest.LeaderOf(left).Register(cubetest.Job("later", 1))
		if epoch := left.Snapshot().Epoch(); epoch != 1 {
			t.Errorf("after a restart the epoch is %d, want 1", epoch)
		}
	})
}
