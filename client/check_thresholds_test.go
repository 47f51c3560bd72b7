package client

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"pgregory.net/rapid"

	"cube/api"
	"cube/api/wording"
	"cube/client/check"
	"cube/client/driver"
	"cube/internal/lib/signal"
)

// After a failed check, the next instance waits until the previous one has been removed.
func TestReplacementWaitsForOldInstance(t *testing.T) {
	p := &policy{Restart: api.DefaultRestart(),
		Checks: []api.Check{webCheck(func(c *api.Check) { c.RestartAfter = 1 })}}
	a := run(0)
	a.dueChecks(p, at(0))
	a = step(a, evProbed{Key: a.key(), Version: 1, Failure: "EOF", Began: at(1)}, p, at(1))
	if wording.Reason(a.Status.Message) != "check web failed once: EOF; restart 1 in 1s" ||
		a.Status.Failure != api.FailureCheck || a.Status.Restarts != 1 {
		t.Fatalf("%+v", a.Status)
	}
	if next, _ := a.next(at(1), true, true); next != opRemove {
		t.Fatalf("next is %d", next)
	}
	stuck := step(a, evRemoved{Handle: a.Old[0], Err: context.DeadlineExceeded}, p, at(5))
	if next, wake := stuck.next(at(5), true, true); next != opNone || !wake.Equal(at(6)) {
		t.Errorf("while removal fails: next %d at %v", next, wake)
	}
	stopping := step(stuck, evStop{Reason: "stopped"}, p, at(5))
	if stopping.Status.Phase.Terminal() {
		t.Errorf("terminal while its instance is running: %+v", stopping.Status)
	}
	stopping = step(stopping, evRemoved{Handle: a.Old[0]}, p, at(7))
	if s := stopping.Status; s.Phase != api.PhaseComplete || wording.Reason(s.Message) != "stopped" {
		t.Errorf("%+v", s)
	}
	gone := step(stuck, evRemoved{Handle: a.Old[0]}, p, at(7))
	if next, _ := gone.next(at(7), true, true); next != opStart {
		t.Errorf("after removal: next %d", next)
	}
}

// Results of a previous run or job version are ignored. New checks start with the current health.
func TestStaleProbesAreIgnored(t *testing.T) {
	p := &policy{Restart: api.DefaultRestart(),
		Checks: []api.Check{webCheck(func(c *api.Check) { c.FailuresBeforeCritical = 1 })}}
	a := run(1)
	a.dueChecks(p, at(0))
	for _, stale := range []evProbed{{Key: driver.Key{Allocation: 7}, Version: 1}, {Key: a.key(), Version: 2},
		{Key: a.key(), Version: 1, Check: 1}} {
		stale.Failure = "EOF"
		if b := step(a, stale, p, at(1)); b.Status != a.Status || b.health != a.health {
			t.Errorf("%+v counts", stale)
		}
	}
	a = step(a, evProbed{Key: a.key(), Version: 1, Began: at(1)}, p, at(1))
	a.Version = 2
	if probe, wake := a.dueChecks(p, at(2)); probe != nil || wake.Before(at(2)) || wake.After(at(12)) ||
		a.Status.Health != api.HealthHealthy {
		t.Errorf("after an update: probes %v, wakes at %v, %v", probe, wake, a.Status.Health)
	}
	a = step(a, evProbed{Key: a.key(), Version: 2, Began: at(3), Failure: "EOF"}, p, at(3))
	if a.Status.Health != api.HealthUnhealthy {
		t.Error("the new checks were ignored")
	}
	none := &policy{Restart: api.DefaultRestart()}
	a.Version = 3
	a.dueChecks(none, at(4))
	if a = step(a, evTick{}, none, at(4)); a.Status.Health != api.HealthHealthy || a.health != nil {
		t.Error("an instance without checks is not healthy")
	}
}

// For any sequence of results, each check has at most one probe in flight, respects its interval, and always gets
// another probe.
func TestProbeIntervals(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		p := &policy{Restart: api.DefaultRestart(), MinHealthy: time.Duration(rapid.IntRange(0, 20).Draw(t,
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
					a = step(a, evProbed{Key: a.key(), Version: 1, Check: i, Began: start, Failure: failure}, p, now)
				}
			}
			now = now.Add(time.Duration(rapid.IntRange(1, 3000).Draw(t, "ms")) * time.Millisecond)
			a = step(a, evTick{}, p, now)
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

// probeResults is a fake prober. It maps each address to the failure that a probe returns.
type probeResults struct {
	mu     sync.Mutex
	faults map[string]string
	probes int
	inside int
	most   int
	takes  time.Duration
}

func (p *probeResults) probe(ctx context.Context, c *api.Check, t check.Target) string {
	p.mu.Lock()
	p.probes, p.inside = p.probes+1, p.inside+1
	p.most = max(p.most, p.inside)
	failure, takes := p.faults[t.Address], p.takes
	p.mu.Unlock()
	signal.Pause(ctx, takes)
	p.mu.Lock()
	defer p.mu.Unlock()
	p.inside--
	return failure
}

func (p *probeResults) set(address, failure string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.faults[address] = failure
}

func (p *probeResults) count() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.probes
}

// withProbes runs a test that controls the result of every probe.
func withProbes(t *testing.T, story func(t *testing.T, w *world, p *probeResults)) {
	p := &probeResults{faults: map[string]string{}}
	inWorld(t, func(t *testing.T, w *world) {
		w.alter = func(c *Client) { c.probe = p.probe }
		w.up()
		story(t, w, p)
	})
}

// checked adds a check and its port to the job's task.
func checked(change ...func(*api.Check)) func(*api.Job) {
	return func(j *api.Job) {
		j.Tasks[0].Ports = []api.Port{{Label: "http", To: 80}}
		j.Tasks[0].Checks = []api.Check{webCheck(change...)}
	}
}

func restartAfter(n int) func(*api.Check) { return func(c *api.Check) { c.RestartAfter = n } }

func TestRestartAfterFailedCheck(t *testing.T) {
	withProbes(t, func(t *testing.T, w *world, p *probeResults) {
		id := w.s.place(w.c.NodeID(), job(nil, checked(restartAfter(4))), 0,
			api.PortBinding{Label: "http", Host: 20001, To: 80})
		w.after(10 * time.Second)
		first := w.only()
		p.set("10.0.0.1:20001", "connection refused")
		w.after(41 * time.Second)
		p.set("10.0.0.1:20001", "")
		w.after(10 * time.Second)
		st := w.wantHealth(id, api.HealthHealthy)
		if i := w.only(); st.Restarts != 1 || st.Phase != api.PhaseRunning || i == first || i.Handle.Key.Restarts != 1 {
			t.Errorf("%+v, %+v", st, i)
		}
		said := ""
		for _, s := range w.s.history(id) {
			said += wording.Reason(s.Message) + "\n"
		}
		if !strings.Contains(said, "check web failed 4 times in a row: connection refused; restart 1 in 1s") {
			t.Errorf("it said %q", said)
		}
	})
}

func TestFailedCheckReachesRestartLimit(t *testing.T) {
	withProbes(t, func(t *testing.T, w *world, p *probeResults) {
		p.set("10.0.0.1:20001", "EOF")
		id := w.s.place(w.c.NodeID(), job(map[string]any{"ignore_signal": true}, checked(restartAfter(3)),
			func(j *api.Job) {
				j.Tasks[0].Restart.Attempts, j.Tasks[0].Restart.Mode = 1, api.RestartFail
				j.Tasks[0].KillTimeout = 5 * time.Second
			}), 0, api.PortBinding{Label: "http", Host: 20001, To: 80})
		w.after(50 * time.Second)
		if w.wantPhase(id, 1, api.PhaseRunning); !strings.Contains(wording.Reason(w.s.status(id).Message),
			"restart limit reached") {
			t.Errorf("while it is killed: %+v", w.s.status(id))
		}
		w.after(5 * time.Second)
		if st := w.wantPhase(id, 1, api.PhaseFailed); st.Failure != api.FailureCheck || st.Health != api.HealthUnknown {
			t.Errorf("%+v", st)
		}
		w.wantCount(0)
	})
}

// Exec checks run in the current instance, even after a restart. A command that exceeds its timeout is stopped.
func TestExecCheck(t *testing.T) {
	execs := func(words string, more ...func(*api.Check)) func(*api.Job) {
		return func(j *api.Job) {
			c := api.DefaultCheck("up")
			c.Type, c.Command, c.Timeout, c.StartPeriod = api.CheckExec, strings.Fields(words), time.Second, 0
			for _, f := range more {
				f(&c)
			}
			j.Tasks[0].Checks = []api.Check{c}
		}
	}
	inWorld(t, func(t *testing.T, w *world) {
		w.up()
		healthy := w.s.place(w.c.NodeID(), job(nil, execs("echo fine")), 0)
		unhealthy := w.s.place(w.c.NodeID(), job(nil, named("failing"), execs("warn no response ; exit 2")), 0)
		hangs := w.s.place(w.c.NodeID(), job(nil, named("hangs"), execs("sleep 1h", restartAfter(6))), 0)
		lacks := w.s.place(w.c.NodeID(), job(nil, named("lacks"), execs("pg_isready")), 0)
		w.after(45 * time.Second)
		w.wantHealth(healthy, api.HealthHealthy)
		for id, want := range map[api.ID]string{
			unhealthy: "check up: exit code 2: no response",
			hangs:     "check up: the command did not finish within 1s",
			lacks:     "check up: command pg_isready not found",
		} {
			if st := w.wantHealth(id, api.HealthUnhealthy); wording.Reason(st.Message) != want || st.Restarts != 0 {
				t.Errorf("%+v, want it to say %q", st, want)
			}
		}
		w.after(15 * time.Second)
		if st := w.s.status(hangs); st.Restarts != 1 {
			t.Errorf("the hung instance was not restarted: %+v", st)
		}
		w.after(time.Minute)
		if st := w.s.status(hangs); st.Restarts != 2 {
			t.Errorf("the next run is not checked: %+v", st)
		}
	})
}

// Unresponsive checks do not block other probes.
func TestProbesAreLimited(t *testing.T) {
	withProbes(t, func(t *testing.T, w *world, p *probeResults) {
		p.takes = 500 * time.Millisecond
		const instances = 300
		var ids []api.ID
		for n := range uint32(instances) {
			ids = append(ids, w.s.place(w.c.NodeID(), job(nil, checked()), n,
				api.PortBinding{Label: "http", Host: 20000 + int(n), To: 80}))
		}
		w.after(15 * time.Second)
		for _, id := range ids {
			w.wantHealth(id, api.HealthHealthy)
		}
		if p.most != maxProbes {
			t.Errorf("%d probes at once, want %d", p.most, maxProbes)
		}
	})
}
