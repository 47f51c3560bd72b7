package client

import (
	"fmt"
	"testing"
	"time"

	"cube/api"
	"cube/api/wording"
	"cube/client/driver"
)

// webCheck is a check that is probed every ten seconds and has no start period.
func webCheck(change ...func(*api.Check)) api.Check {
	c := api.DefaultCheck("web")
	c.Type = api.CheckHTTP
	c.Port = "http"
	c.Path = "/"
	c.Timeout = time.Second
	c.StartPeriod = 0
	for _, f := range change {
		f(&c)
	}
	return c
}

// TestHealth runs one check of an instance every second. In results, + is a passed probe and - a failed one. In want, u
// means unknown, h healthy, x unhealthy and r a restart.
func TestHealth(t *testing.T) {
	for _, c := range []struct {
		name    string
		check   func(*api.Check)
		healthy time.Duration // min_healthy_time
		results string
		want    string
	}{
		{"passes", nil, 0, "+", "h"},
		{"not before min_healthy_time", nil, 3500 * time.Millisecond, "+++++", "uuuhh"},
		{"three failures", nil, 0, "+---", "hhhx"},
		{"two failures are tolerated", nil, 0, "+--+--+", "hhhhhhh"},
		{"never well", nil, 0, "---", "uux"},
		{"well again", nil, 0, "---+", "uuxh"},
		{"higher success threshold", func(c *api.Check) { c.SuccessBeforePassing = 3 }, 0, "++-+++-++", "uuuuuhhhh"},
		{"lower failure threshold", func(c *api.Check) { c.FailuresBeforeCritical = 1 }, 0, "+-", "hx"},
		{"failures in the start period", func(c *api.Check) { c.StartPeriod = 4500 * time.Millisecond }, 0, "-------",
			"uuuuuux"},
		{"a pass ends the start period", func(c *api.Check) { c.StartPeriod = time.Minute }, 0, "--+---", "uuhhhx"},
		{"readiness alone restarts nothing", nil, 0, "+---------", "hhhxxxxxxx"},
		{"liveness", func(c *api.Check) { c.RestartAfter = 5 }, 0, "+-----", "hhhxxr"},
		{"liveness counts failures in a row", func(c *api.Check) { c.RestartAfter = 3 }, 0, "+--+--+", "hhhhhhh"},
		{"liveness before it is unhealthy", func(c *api.Check) { c.RestartAfter = 2 }, 0, "+--", "hhr"},
		{"liveness waits for the start", func(c *api.Check) {
			c.RestartAfter, c.StartPeriod = 1,
				2500*time.Millisecond
		}, 0, "---", "uur"},
		{"flapping delays recovery", func(c *api.Check) { c.FailuresBeforeCritical = 1 }, 0,
			"-+-++++++++", "xhxxxxxxhhh"},
	} {
		p := &policy{Restart: api.DefaultRestart(), MinHealthy: c.healthy, Checks: []api.Check{webCheck()}}
		if c.check != nil {
			c.check(&p.Checks[0])
		}
		a, got := run(0), ""
		a.dueChecks(p, at(0))
		for i, result := range c.results {
			failure := ""
			if result == '-' {
				failure = "connection refused"
			}
			before := a
			a = step(a, evProbed{Key: before.key(), Version: 1, Began: at(i + 1), Failure: failure}, p, at(i+1))
			if before.health == a.health || before.health.checks[0] == a.health.checks[0] && i == 0 {
				t.Errorf("%s: step modified its input", c.name)
			}
			if a.Stage == stagePending {
				got += "r"
				break
			}
			a = step(a, evTick{}, p, at(i+1))
			got += map[api.HealthStatus]string{api.HealthUnknown: "u", api.HealthHealthy: "h",
				api.HealthUnhealthy: "x"}[a.Status.Health]
		}
		if got != c.want {
			t.Errorf("%s: after %s it is %s, want %s", c.name, c.results, got, c.want)
		}
	}
}

// Failed checks are visible in the status, but not every change in their output triggers a status update.
func TestHealthMessages(t *testing.T) {
	p := &policy{Restart: api.Restart{Attempts: 0, Interval: time.Minute, Mode: api.RestartFail}, Checks: []api.Check{
		webCheck(), webCheck(func(c *api.Check) { c.Name, c.RestartAfter = "alive", 2 }),
	}}
	a := run(0)
	probed := func(sec, check int, failure, message string, seq uint64) {
		t.Helper()
		a = step(a, evProbed{Key: driver.Key{Allocation: 7}, Version: 1, Check: check, Began: at(sec),
			Failure: failure},
			p, at(sec))
		if wording.Reason(a.Status.Message) != message || a.Status.Seq != seq {
			t.Errorf("after %d s: %q, status %d; want %q, status %d", sec, a.Status.Message, a.Status.Seq, message, seq)
		}
	}
	a.dueChecks(p, at(0))
	probed(1, 0, "503", "check web: 503", 6)
	// Frequent changes are not reported immediately.
	probed(2, 0, "connection refused", "check web: 503", 6)
	probed(3, 1, "", "check web: 503", 6)
	probed(4, 0, "", "", 7) // healthy
	probed(5, 0, "503", "", 7)
	probed(6, 0, "503", "", 7)
	probed(7, 0, "503", "check web: 503", 8) // unhealthy
	probed(8, 0, "no route", "check web: 503", 8)
	probed(9, 1, "EOF", "check web: 503", 8)
	if a.Status.Health != api.HealthUnhealthy || a.Stage != stageRunning {
		t.Fatalf("%+v", a.Status)
	}
	const doom = "check alive failed 2 times in a row: EOF; restarts are disabled"
	probed(10, 1, "EOF", doom, 10)
	if next, _ := a.next(at(10), true, true); a.Stage != stageStopping || next != opStop ||
		a.Status.Phase != api.PhaseRunning {
		t.Fatalf("a failing instance must be stopped first: %+v", a)
	}
	a = step(a, evExited{Key: a.key(), Exit: driver.Exit{Code: 143, Signal: 15, FinishedAt: at(11)}}, p, at(11))
	a = step(a, evStopped{}, p, at(11))
	if s := a.Status; s.Phase != api.PhaseFailed || wording.Reason(s.Message) != doom ||
		s.Failure != api.FailureCheck ||
		s.Health != api.HealthUnknown || s.ExitCode != 143 {
		t.Errorf("%+v", s)
	}
}

func TestHealthWithoutChecks(t *testing.T) {
	p := &policy{Restart: api.DefaultRestart(), MinHealthy: 5 * time.Second}
	a := run(0)
	probe, wake := a.dueChecks(p, at(1))
	if probe != nil || !wake.Equal(at(5)) || a.health != nil {
		t.Errorf("probes %v, wakes at %v", probe, wake)
	}
	if a = step(a, evTick{}, p, at(4)); a.Status.Health != api.HealthUnknown {
		t.Error("healthy after four seconds")
	}
	if a = step(a, evTick{}, p, at(5)); a.Status.Health != api.HealthHealthy || a.Status.Seq != 6 {
		t.Errorf("%+v", a.Status)
	}
	if _, wake = a.dueChecks(p, at(5)); !wake.IsZero() {
		t.Errorf("unexpected wakeup at %v for a healthy instance without checks", wake)
	}
	a = step(a, evExited{Key: a.key(), Exit: driver.Exit{Code: 1, FinishedAt: at(9)}}, p, at(9))
	if a.Status.Health != api.HealthUnknown {
		t.Errorf("a stopped instance has health %v", a.Status.Health)
	}
	now := &policy{Restart: api.DefaultRestart()}
	b := with(run(0), func(a *allocation) { a.Stage, a.Status.Phase = stageStarting, api.PhasePreparing })
	if b = step(b, evStarted{Handle: run(0).Instance, At: at(1)}, now, at(1)); b.Status.Health != api.HealthHealthy {
		t.Error("min_healthy_time = 0 is healthy at once")
	}
}

func (w *world) wantHealth(id api.ID, want api.HealthStatus) api.AllocationStatus {
	w.Helper()
	st := w.s.status(id)
	if st.Health != want {
		w.Errorf("server status = %v, %v (%q), want %v", st.Phase, st.Health, st.Message, want)
	}
	return st
}

func TestInstanceRecovers(t *testing.T) {
	withProbes(t, func(t *testing.T, w *world, p *probeResults) {
		id := w.s.place(w.c.NodeID(), job(nil, checked()), 0, api.PortBinding{Label: "http", Host: 20001, To: 80})
		w.after(time.Second)
		w.wantHealth(id, api.HealthUnknown)
		w.after(5 * time.Second)
		w.wantHealth(id, api.HealthHealthy)
		p.set("10.0.0.1:20001", "503 Service Unavailable")
		w.after(15 * time.Second)
		w.wantHealth(id, api.HealthHealthy)
		w.after(15 * time.Second)
		if st := w.wantHealth(id,
			api.HealthUnhealthy); wording.Reason(st.Message) != "check web: 503 Service Unavailable" ||
			st.Restarts != 0 {
			t.Errorf("%+v", st)
		}
		w.after(time.Hour)
		if n := len(w.s.history(id)); n > 5 {
			t.Errorf("%d statuses of an instance that stays unhealthy", n)
		}
		p.set("10.0.0.1:20001", "")
		w.after(11 * time.Second)
		if st := w.wantHealth(id, api.HealthHealthy); wording.Reason(st.Message) != "" || st.Restarts != 0 {
			t.Errorf("%+v", st)
		}
		before := p.count()
		w.after(time.Hour)
		if n := p.count() - before; n < 355 || n > 365 {
			t.Errorf("%d probes in an hour, one every ten seconds", n)
		}
	})
}

// An agent restart does not change instance health. Subsequent probes detect any failures that occurred in the
// meantime.
func TestHealthSurvivesAgentRestart(t *testing.T) {
	withProbes(t, func(t *testing.T, w *world, p *probeResults) {
		healthy := w.s.place(w.c.NodeID(), job(nil, checked()), 0, api.PortBinding{Label: "http", Host: 20001, To: 80})
		unhealthy := w.s.place(w.c.NodeID(), job(nil, checked(restartAfter(100))), 1,
			api.PortBinding{Label: "http", Host: 20002, To: 80})
		plain := w.s.place(w.c.NodeID(), job(nil, named("plain")), 0)
		p.set("10.0.0.1:20002", "EOF")
		w.after(time.Minute)
		w.wantHealth(healthy, api.HealthHealthy)
		w.wantHealth(unhealthy, api.HealthUnhealthy)
		w.wantHealth(plain, api.HealthHealthy)
		was := []uint64{w.s.status(healthy).Seq, w.s.status(unhealthy).Seq, w.s.status(plain).Seq}
		instances := w.instances()
		w.down()
		w.after(time.Minute)
		w.up()
		w.after(time.Minute)
		for i, id := range []api.ID{healthy, unhealthy, plain} {
			if st := w.s.status(id); st.Seq != was[i] {
				t.Errorf("unexpected status after the restart: %+v", st)
			}
		}
		w.down()
		p.set("10.0.0.1:20001", "EOF")
		p.set("10.0.0.1:20002", "")
		w.after(time.Minute)
		w.up()
		w.after(time.Minute)
		w.wantHealth(healthy, api.HealthUnhealthy)
		w.wantHealth(unhealthy, api.HealthHealthy)
		if now := w.instances(); fmt.Sprint(now) != fmt.Sprint(instances) {
			t.Errorf("instances were %+v and are %+v", instances, now)
		}
	})
}

// A job version that only changes the checks does not restart instances.
func TestNewChecksRestartNothing(t *testing.T) {
	withProbes(t, func(t *testing.T, w *world, p *probeResults) {
		j := job(nil, checked())
		id := w.s.place(w.c.NodeID(), j, 0, api.PortBinding{Label: "http", Host: 20001, To: 80})
		p.set("10.0.0.1:20001", "EOF")
		w.after(time.Minute)
		w.wantHealth(id, api.HealthUnhealthy)
		before := w.only()
		w.s.change(func(index uint64) {
			next := job(nil, func(j *api.Job) { j.Version = 2 })
			w.s.jobs[specKey{"web", 2}] = next
			w.s.rows[id].Version = 2
			w.s.rows[id].index = index
		})
		w.after(time.Second)
		w.wantHealth(id, api.HealthHealthy)
		if w.only() != before {
			t.Error("the instance was restarted")
		}
		n := p.count()
		w.after(time.Minute)
		if p.count() != n {
			t.Error("a removed check was probed")
		}
	})
}
