package instance

import (
	"context"
	"fmt"
	"testing"
	"time"

	"pgregory.net/rapid"

	"cube/api"
	"cube/api/wording"
	"cube/client/driver"
	"cube/internal/model"
)

// After a failed check, the next instance waits until the previous one has been removed.
func TestReplacementWaitsForOldInstance(t *testing.T) {
	p := &Policy{Restart: api.DefaultRestart(),
		Checks: []api.Check{webCheck(func(c *api.Check) { c.RestartAfter = 1 })}}
	a := run(0)
	a.dueChecks(p, at(0))
	a = step(a, Probed{Key: a.Key(), Version: 1, Failure: "EOF", Began: at(1)}, p, at(1))
	if wording.Reason(a.Status.Message) != "check web failed once: EOF; restart 1 in 1s" ||
		a.Status.Failure != model.FailureCheck || a.Status.Restarts != 1 {
		t.Fatalf("%+v", a.Status)
	}
	if next, _ := a.next(at(1), true, true); next != OpRemove {
		t.Fatalf("next is %d", next)
	}
	stuck := step(a, Removed{Handle: a.Old[0], Err: context.DeadlineExceeded}, p, at(5))
	if next, wake := stuck.next(at(5), true, true); next != OpNone || !wake.Equal(at(6)) {
		t.Errorf("while removal fails: next %d at %v", next, wake)
	}
	stopping := step(stuck, Stop{Reason: "stopped"}, p, at(5))
	if stopping.Status.Phase.Terminal() {
		t.Errorf("terminal while its instance is running: %+v", stopping.Status)
	}
	stopping = step(stopping, Removed{Handle: a.Old[0]}, p, at(7))
	if s := stopping.Status; s.Phase != api.PhaseComplete || wording.Reason(s.Message) != "stopped" {
		t.Errorf("%+v", s)
	}
	gone := step(stuck, Removed{Handle: a.Old[0]}, p, at(7))
	if next, _ := gone.next(at(7), true, true); next != OpStart {
		t.Errorf("after removal: next %d", next)
	}
}

// Results of a previous run or job version are ignored. New checks start with the current health.
func TestStaleProbesAreIgnored(t *testing.T) {
	p := &Policy{Restart: api.DefaultRestart(),
		Checks: []api.Check{webCheck(func(c *api.Check) { c.FailuresBeforeCritical = 1 })}}
	a := run(1)
	a.dueChecks(p, at(0))
	for _, stale := range []Probed{{Key: driver.Key{Allocation: 7}, Version: 1}, {Key: a.Key(), Version: 2},
		{Key: a.Key(), Version: 1, Check: 1}} {
		stale.Failure = "EOF"
		if b := step(a, stale, p, at(1)); b.Status != a.Status || b.health != a.health {
			t.Errorf("%+v counts", stale)
		}
	}
	a = step(a, Probed{Key: a.Key(), Version: 1, Began: at(1)}, p, at(1))
	a.Version = 2
	if probe, wake := a.dueChecks(p, at(2)); probe != nil || wake.Before(at(2)) || wake.After(at(12)) ||
		a.Status.Health != api.HealthHealthy {
		t.Errorf("after an update: probes %v, wakes at %v, %v", probe, wake, a.Status.Health)
	}
	a = step(a, Probed{Key: a.Key(), Version: 2, Began: at(3), Failure: "EOF"}, p, at(3))
	if a.Status.Health != api.HealthUnhealthy {
		t.Error("the new checks were ignored")
	}
	none := &Policy{Restart: api.DefaultRestart()}
	a.Version = 3
	a.dueChecks(none, at(4))
	a = step(a, Tick{}, none, at(4))
	if a.Status.Health != api.HealthHealthy || a.health != nil {
		t.Error("an instance without checks is not healthy")
	}
}

// A database that others wait for is only probed early if it has nothing to set up.
func TestAwaitedInstanceWithDataIsProbedEarly(t *testing.T) {
	check := webCheck(func(c *api.Check) { c.Type, c.Interval, c.StartPeriod = api.CheckExec, 30*time.Second, 0 })
	p := &Policy{Restart: api.DefaultRestart(), HealthAwaited: true, CreatedVolumes: 2, Checks: []api.Check{check}}
	for want, volumes := range map[time.Time][]string{at(31): {"logs"}, at(2): {"logs", "data"}} {
		a := run(0)
		a.HadVolumes = volumes
		a.dueChecks(p, at(1))
		a = step(a, Probed{Key: a.Key(), Version: 1, Failure: "not ready", Began: at(1)}, p, at(1))
		if _, wake := a.dueChecks(p, at(1)); !wake.Equal(want) {
			t.Errorf("with the volumes %q, the next probe is at %v, want %v", volumes, wake, want)
		}
	}
}

// For any sequence of results, each check has at most one probe in flight, respects its interval, and always gets
// another probe.
func TestProbeIntervals(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		p := &Policy{Restart: api.DefaultRestart(), MinHealthy: time.Duration(rapid.IntRange(0, 20).Draw(t,
			"healthy")) * time.Second}
		for i := range rapid.IntRange(1, 3).Draw(t, "checks") {
			p.Checks = append(p.Checks, webCheck(func(c *api.Check) {
				c.Name = fmt.Sprint("c", i)
				c.Interval = time.Duration(rapid.IntRange(1, 20).Draw(t, "interval")) * time.Second
				c.StartPeriod = time.Duration(rapid.IntRange(0, 30).Draw(t, "start")) * time.Second
				c.SuccessBeforePassing, c.FailuresBeforeCritical = rapid.IntRange(1, 3).Draw(t, "s"), rapid.IntRange(1,
					3).Draw(t, "f")
			}))
		}
		a, now := run(0), at(0)
		asked, last := map[int]time.Time{}, map[int]time.Time{}
		changes, seq := 0, a.Status.Seq
		for range 200 {
			probe, wake := a.dueChecks(p, now)
			for _, i := range probe {
				if _, twice := asked[i]; twice {
					t.Fatalf("check %d is probed twice at once", i)
				}
				if l, ok := last[i]; ok && now.Sub(l) < min(startInterval, p.Checks[i].Interval) {
					t.Fatalf("check %d is probed again after %v", i, now.Sub(l))
				}
				asked[i], last[i] = now, now
			}
			if wake.IsZero() && len(asked) == 0 {
				t.Fatal("no probe is in flight or scheduled")
			}
			for i, start := range asked {
				if rapid.Bool().Draw(t, "answers") {
					delete(asked, i)
					failure := rapid.SampledFrom([]string{"", "", "refused", "EOF"}).Draw(t, "fault")
					a = step(a, Probed{Key: a.Key(), Version: 1, Check: i, Began: start, Failure: failure}, p, now)
				}
			}
			now = now.Add(time.Duration(rapid.IntRange(1, 3000).Draw(t, "ms")) * time.Millisecond)
			a = step(a, Tick{}, p, now)
			if a.Status.Seq > seq {
				changes, seq = changes+1, a.Status.Seq
			}
		}
		spent := now.Sub(at(0))
		if most := 20 + 3*int(spent/(10*time.Second)); changes > most {
			t.Fatalf("%d statuses in %v", changes, spent)
		}
	})
}
