package server

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"cube/api"
	"cube/fsm"
	"cube/internal/memnet"
)

// acquiresLock waits until m acquires the restart lock, which must happen long before the previous lock would expire.
func (m *member) acquiresLock() *api.RestartLock {
	t := m.cluster.t
	t.Helper()
	for start := time.Now(); ; time.Sleep(100 * time.Millisecond) {
		lock, err := m.AcquireRestartLock(asOwner(), api.WriteMeta{})
		if err == nil {
			return lock
		}
		if time.Since(start) > 20*time.Second {
			t.Fatalf("%s did not acquire the lock: %v", m.cfg.Name, err)
		}
	}
}

func (m *member) isDeniedLock(reason string) {
	t := m.cluster.t
	t.Helper()
	_, err := m.AcquireRestartLock(asOwner(), api.WriteMeta{})
	if api.CodeOf(err) != api.CodeConflict || !strings.Contains(err.Error(), reason) {
		t.Errorf("%s: got %v, want a conflict with %q", m.cfg.Name, err, reason)
	}
}

// startAgain starts a stopped server with the same key, address and data.
func (m *member) startAgain() *member {
	n := int(m.ip[len(m.ip)-1] - '0')
	return m.cluster.start(n, m.cfg.ID, m.dir, func(cfg *Config) { cfg.Joining = true })
}

// settled returns the leader and the followers once all of them have applied a write.
func settled(servers ...*member) (leader *member, followers []*member) {
	leader = leaderOf(servers...)
	index := leader.register(job("settled", 0)).Index
	for _, m := range servers {
		m.until("caught up", func(s *fsm.Snapshot) bool { return s.Index() >= index })
	}
	return leader, successors(servers, leader)
}

func TestServersThatAskTogetherRestartOneAtATime(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		servers := newCluster(t).three()
		settled(servers...)
		errs := make([]error, len(servers))
		var asking sync.WaitGroup
		for i, m := range servers {
			asking.Go(func() { _, errs[i] = m.AcquireRestartLock(asOwner(), api.WriteMeta{}) })
		}
		asking.Wait()
		first := slices.Index(errs, nil)
		if first < 0 || slices.Contains(errs[first+1:], nil) {
			t.Fatalf("exactly one server must acquire the lock: %v", errs)
		}
		for i := range 3 {
			holder, next := (first+i)%3, servers[(first+i+1)%3]
			servers[holder].acquiresLock()
			reason := servers[holder].cfg.Name + " holds the restart lock"
			next.isDeniedLock(reason)
			if err := servers[holder].halt(); err != nil {
				t.Fatal(err)
			}
			settled(next, servers[(first+i+2)%3]) // one of the three rounds changes the leader
			next.isDeniedLock(reason)
			servers[holder] = servers[holder].startAgain()
		}
	})
}

func TestRestartLockExpires(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		leader, followers := settled(newCluster(t).three()...)
		lock := followers[0].acquiresLock()
		time.Sleep(time.Until(lock.Expires) - time.Second)
		leader.isDeniedLock("holds the restart lock")
		time.Sleep(2 * time.Second)
		leader.acquiresLock()

		// An expired lock doesn't make it safe to restart while its holder is still away.
		leader.halt()
		settled(followers...)
		time.Sleep(api.RestartLockTimeout)
		followers[0].isDeniedLock(fmt.Sprintf("majority, because server %s is not responding", leader.cfg.Name))
	})
}

func TestNoRestartLockWhileAServerLags(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		leader, followers := settled(newCluster(t).three()...)
		release := followers[0].hold()
		leader.register(job("one", 0))
		leader.register(job("two", 0))
		followers[1].isDeniedLock(followers[0].cfg.Name + " has not caught up")
		followers[0].acquiresLock() // the others can spare the slow server itself
		release()
	})
}

func TestRestartLockInSmallClusters(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		c := newCluster(t)
		expectTwo := func(cfg *Config) { cfg.BootstrapExpect = 2 }
		first := c.start(1, "s1", t.TempDir(), expectTwo)
		if lock := first.acquiresLock(); !lock.Expires.IsZero() {
			t.Errorf("a server without a cluster got %+v", lock)
		}
		leader, followers := settled(first, c.start(2, "s2", t.TempDir(), expectTwo))
		if lock := followers[0].acquiresLock(); !lock.PausesWrites {
			t.Errorf("one of two servers got %+v", lock)
		}
		leader.isDeniedLock("holds the restart lock")
	})
}
