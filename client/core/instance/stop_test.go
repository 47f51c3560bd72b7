package instance

import (
	"testing"
	"time"

	"cube/api"
	"cube/api/wording"
	"cube/client/driver"
	"cube/internal/model"
)

// TestStopStages stops allocations in each stage, with and without a shutdown delay.
func TestStopStages(t *testing.T) {
	const delay = 10 * time.Second
	healthy := func(a *State) { a.Status.Health = api.HealthHealthy }
	waiting := with(run(1), func(a *State) {
		a.Stage, a.Instance, a.Due, a.Status.Phase = StagePending, driver.Handle{}, at(20), api.PhasePending
	})
	for _, c := range []struct {
		name      string
		a         State
		delay     time.Duration
		skipDelay bool
		stage     Stage
		due       time.Time
		says      string
	}{
		{"healthy instance is delayed", with(run(0), healthy), delay, false, StageStopping, at(15),
			"stopping after a shutdown delay of 10s"},
		{"new instance is delayed", run(0), delay, false, StageStopping, at(15),
			"stopping after a shutdown delay of 10s"},
		{"no delay configured", with(run(0), healthy), 0, false, StageStopping, time.Time{}, ""},
		{"delay skipped on request", with(run(0), healthy), delay, true, StageStopping, time.Time{}, ""},
		{"unhealthy instance is not delayed", with(run(0),
			func(a *State) { a.Status.Health = api.HealthUnhealthy }), delay, false, StageStopping, time.Time{},
			""},
		{"waiting to restart", waiting, delay, false, StageTerminal, time.Time{}, "stopped"},
		{"start in flight", with(waiting, func(a *State) { a.Stage = StageStarting }),
			delay, false, StageStopping, time.Time{}, ""},
		{"not yet listed by the driver", with(run(0), func(a *State) { a.Stage = StageUnknown }),
			delay, false, StageUnknown, time.Time{}, "stopping after a shutdown delay of 10s"},
	} {
		a := c.a
		if c.skipDelay {
			a.stopNow("stopped")
		} else {
			a.stopAfter(c.delay, "stopped", at(5))
		}
		if a.Stage != c.stage || !a.Due.Equal(c.due) || wording.Reason(a.Status.Message) != c.says ||
			(a.Status.Health == api.HealthHealthy && c.delay > 0 && !c.skipDelay) {
			t.Errorf("%s: stage %d, due %v, %v, %q; want stage %d, due %v, %q", c.name, a.Stage, a.Due,
				a.Status.Health, a.Status.Message, c.stage, c.due, c.says)
		}
	}
}

// Only an instance that has been healthy in its current run can have received traffic.
func TestDrainNeedsEarlierHealth(t *testing.T) {
	healthy := func(s *model.AllocationStatus) { s.Health = api.HealthHealthy }
	unhealthy := func(s *model.AllocationStatus) { s.Health = api.HealthUnhealthy }
	restarted := func(s *model.AllocationStatus) { s.Restarts, s.Health = 1, api.HealthUnknown }
	type history []func(*model.AllocationStatus)
	for name, c := range map[string]struct {
		history history
		drains  bool
	}{
		"starting":          {nil, false},
		"never healthy":     {history{unhealthy}, false},
		"no longer healthy": {history{healthy, unhealthy}, true},
		"restarted":         {history{healthy, restarted}, false},
	} {
		a := run(0)
		for _, change := range c.history {
			a.setStatus(change)
		}
		a.stopGracefully(&Policy{Drain: time.Minute}, "stopped", at(5))
		if got := a.Draining(at(5)); got != c.drains {
			t.Errorf("%s: draining = %v", name, got)
		}
	}
}
