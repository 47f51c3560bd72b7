package instance

import (
	"testing"
	"time"

	"cube/api"
	"cube/api/wording"
	"cube/client/driver"
	"cube/internal/model"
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
		p := &Policy{Restart: api.DefaultRestart(), MinHealthy: c.healthy, Checks: []api.Check{webCheck()}}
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
			a = step(a, Probed{Key: before.Key(), Version: 1, Began: at(i + 1), Failure: failure}, p, at(i+1))
			if before.health == a.health || (before.health.checks[0] == a.health.checks[0] && i == 0) {
				t.Errorf("%s: step modified its input", c.name)
			}
			if a.Stage == StagePending {
				got += "r"
				break
			}
			a = step(a, Tick{}, p, at(i+1))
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
	p := &Policy{Restart: api.Restart{Attempts: 0, Interval: time.Minute, Mode: api.RestartFail}, Checks: []api.Check{
		webCheck(), webCheck(func(c *api.Check) { c.Name, c.RestartAfter = "alive", 2 }),
	}}
	a := run(0)
	probed := func(sec, check int, failure, message string, seq uint64) {
		t.Helper()
		a = step(a, Probed{Key: driver.Key{Allocation: 7}, Version: 1, Check: check, Began: at(sec),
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
	if a.Status.Health != api.HealthUnhealthy || a.Stage != StageRunning {
		t.Fatalf("%+v", a.Status)
	}
	const doom = "check alive failed 2 times in a row: EOF; restarts are disabled"
	probed(10, 1, "EOF", doom, 10)
	if next, _ := a.next(at(10), true, true); a.Stage != StageStopping || next != OpStop ||
		a.Status.Phase != api.PhaseRunning {
		t.Fatalf("a failing instance must be stopped first: %+v", a)
	}
	a = step(a, Exited{Key: a.Key(), Exit: driver.Exit{Code: 143, Signal: 15, FinishedAt: at(11)}}, p, at(11))
	a = step(a, Stopped{}, p, at(11))
	if s := a.Status; s.Phase != api.PhaseFailed || wording.Reason(s.Message) != doom ||
		s.Failure != model.FailureCheck ||
		s.Health != api.HealthUnknown || s.ExitCode != 143 {
		t.Errorf("%+v", s)
	}
}

func TestHealthWithoutChecks(t *testing.T) {
	p := &Policy{Restart: api.DefaultRestart(), MinHealthy: 5 * time.Second}
	a := run(0)
	probe, wake := a.dueChecks(p, at(1))
	if probe != nil || !wake.Equal(at(5)) || a.health != nil {
		t.Errorf("probes %v, wakes at %v", probe, wake)
	}
	a = step(a, Tick{}, p, at(4))
	if a.Status.Health != api.HealthUnknown {
		t.Error("healthy after four seconds")
	}
	a = step(a, Tick{}, p, at(5))
	if a.Status.Health != api.HealthHealthy || a.Status.Seq != 6 {
		t.Errorf("%+v", a.Status)
	}
	_, wake = a.dueChecks(p, at(5))
	if !wake.IsZero() {
		t.Errorf("unexpected wakeup at %v for a healthy instance without checks", wake)
	}
	a = step(a, Exited{Key: a.Key(), Exit: driver.Exit{Code: 1, FinishedAt: at(9)}}, p, at(9))
	if a.Status.Health != api.HealthUnknown {
		t.Errorf("a stopped instance has health %v", a.Status.Health)
	}
	now := &Policy{Restart: api.DefaultRestart()}
	b := with(run(0), func(a *State) { a.Stage, a.Status.Phase = StageStarting, api.PhasePreparing })
	b = step(b, Started{Handle: run(0).Instance, At: at(1)}, now, at(1))
	if b.Status.Health != api.HealthHealthy {
		t.Error("min_healthy_time = 0 is healthy at once")
	}
}

// TestRouting probes one check every second; see TestHealth. In want, u means unknown, e early, h healthy, s a healthy
// standby and x unhealthy.
func TestRouting(t *testing.T) {
	for _, c := range []struct {
		name          string
		routingOnly   bool
		results, want string
	}{
		{"early as soon as the check passes", false, "-++++", "ueehh"},
		{"no longer early after a failure", false, "+-+", "eue"},
		{"a replica is healthy", true, "------", "uuusss"},
		{"promoted and demoted", true, "----+---", "uuushhhs"},
		{"a primary is early too", true, "++++", "eeeh"},
		{"a primary that is still early", true, "+", "e"},
	} {
		p := &Policy{Restart: api.DefaultRestart(), MinHealthy: 3500 * time.Millisecond, RoutesEarly: true,
			Checks: []api.Check{webCheck(func(k *api.Check) { k.RoutingOnly = c.routingOnly })}}
		a, got := run(0), ""
		a.dueChecks(p, at(0))
		for i, result := range c.results {
			failure := map[rune]string{'-': "503"}[result]
			a = step(a, Probed{Key: a.Key(), Version: 1, Began: at(i + 1), Failure: failure}, p, at(i+1))
			got += [...]string{"ue?", "h?s", "xxx"}[a.Status.Health][a.Status.Routing:][:1]
		}
		if got != c.want {
			t.Errorf("%s: after %s it is %s, want %s", c.name, c.results, got, c.want)
		}
		before := a.Status
		a.health = nil // as after a restart of the agent
		a.dueChecks(p, at(20))
		a = step(a, Tick{}, p, at(20))
		if a.Status != before {
			t.Errorf("%s: a restart of the agent changed %+v to %+v", c.name, before, a.Status)
		}
		a = step(a, Probed{Key: a.Key(), Version: 1, Began: at(21)}, p, at(21))
		if a.Status.Health != api.HealthHealthy {
			t.Errorf("%s: after a restart of the agent and a passing check, it is %+v", c.name, a.Status)
		}
	}
}

func TestStartTimeFollowsClockBack(t *testing.T) {
	now := time.Now()
	a := State{Stage: StageRunning,
		Status: model.AllocationStatus{Phase: api.PhaseRunning, StartedAt: now.Add(5 * time.Hour).UnixMilli()}}
	p := NewPolicy(&api.Job{Type: api.JobService}, api.DefaultTask("web"), false)
	a = step(a, Tick{}, p, now)
	a = step(a, Tick{}, p, now.Add(time.Minute))
	if a.Status.Health != api.HealthHealthy {
		t.Errorf("a minute after the clock was set back: %+v", a.Status)
	}
}
