package clustertest

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"cube/api"
	"cube/fsm"
	"cube/internal/test/cubetest"
	"cube/internal/test/memnet"
)

// acquiresLock waits until m acquires the restart lock, which must happen long before the previous lock would expire.
func acquiresLock(m *cubetest.Server) *api.RestartLock {
	t := m.T
	t.Helper()
	for start := time.Now(); ; time.Sleep(100 * time.Millisecond) {
		lock, err := m.Membership.AcquireRestartLock(cubetest.AsOwner(), api.WriteMeta{})
		if err == nil {
			return lock
		}
		if time.Since(start) > 20*time.Second {
			t.Fatalf("%s did not acquire the lock: %v", m.Name, err)
		}
	}
}

func isDeniedLock(m *cubetest.Server, reason string) {
	t := m.T
	t.Helper()
	_, err := m.Membership.AcquireRestartLock(cubetest.AsOwner(), api.WriteMeta{})
	if api.CodeOf(err) != api.CodeConflict || !strings.Contains(err.Error(), reason) {
		t.Errorf("%s: got %v, want a conflict with %q", m.Name, err, reason)
	}
}

// settled returns the leader and the followers once all of them have applied a write.
func settled(servers ...*cubetest.Server) (leader *cubetest.Server, followers []*cubetest.Server) {
	leader = cubetest.LeaderOf(servers...)
	index := leader.Register(cubetest.Job("settled", 0)).Index
	for _, m := range servers {
		m.Until("caught up", func(s *fsm.Snapshot) bool { return s.Index() >= index })
	}
	return leader, cubetest.Successors(servers, leader)
}

func TestServersThatAskTogetherRestartOneAtATime(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		servers := cubetest.Empty(t).StartThree()
		settled(servers...)
		errs := make([]error, len(servers))
		var asking sync.WaitGroup
		for i, m := range servers {
			asking.Go(func() { _, errs[i] = m.Membership.AcquireRestartLock(cubetest.AsOwner(), api.WriteMeta{}) })
		}
		asking.Wait()
		first := slices.Index(errs, nil)
		if first < 0 || slices.Contains(errs[first+1:], nil) {
			t.Fatalf("exactly one server must acquire the lock: %v", errs)
		}
		for i := range 3 {
			holder, next := (first+i)%3, servers[(first+i+1)%3]
			acquiresLock(servers[holder])
			reason := servers[holder].Name + " holds the restart lock"
			isDeniedLock(next, reason)
			if err := servers[holder].Stop(); err != nil {
				t.Fatal(err)
			}
			settled(next, servers[(first+i+2)%3]) // one of the three rounds changes the leader
			isDeniedLock(next, reason)
			servers[holder].Start()
		}
	})
}

func TestRestartLockExpires(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		leader, followers := settled(cubetest.Empty(t).StartThree()...)
		lock := acquiresLock(followers[0])
		time.Sleep(time.Until(lock.Expires) - time.Second)
		isDeniedLock(leader, "holds the restart lock")
		time.Sleep(2 * time.Second)
		acquiresLock(leader)

		// An expired lock doesn't make it safe to restart while its holder is still away.
		leader.Stop()
		settled(followers...)
		time.Sleep(api.RestartLockTimeout)
		isDeniedLock(followers[0], fmt.Sprintf("majority, because server %s is not responding", leader.Name))
	})
}

func TestNoRestartLockWhileAServerLags(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		leader, followers := settled(cubetest.Empty(t).StartThree()...)
		release := followers[0].Hold()
		leader.Register(cubetest.Job("one", 0))
		leader.Register(cubetest.Job("two", 0))
		isDeniedLock(followers[1], followers[0].Name+" has not caught up")
		acquiresLock(followers[0]) // the others can spare the slow server itself
		release()
	})
}

func TestRestartLockInSmallClusters(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		c := cubetest.Empty(t)
		expectTwo := cubetest.Expect(2)
		first := c.StartServer(1, "s1", expectTwo)
		if lock := acquiresLock(first); !lock.Expires.IsZero() {
			t.Errorf("a server without a cluster got %+v", lock)
		}
		leader, followers := settled(first, c.StartServer(2, "s2", expectTwo))
		if lock := acquiresLock(followers[0]); !lock.PausesWrites {
			t.Errorf("one of two servers got %+v", lock)
		}
		isDeniedLock(leader, "holds the restart lock")
	})
}
