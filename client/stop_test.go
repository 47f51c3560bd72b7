package client

import (
	"fmt"
	"testing"
	"time"

	"cube/api"
	"cube/api/wording"
	"cube/client/driver"
)

func TestStopCancelsStart(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.up()
		id := w.s.place(w.c.NodeID(), job(map[string]any{"start_delay": "1h"}), 0)
		w.after(time.Second)
		w.wantPhase(id, 0, api.PhasePreparing)
		w.s.stop(id)
		w.after(time.Second)
		w.wantPhase(id, 0, api.PhaseComplete)
		w.wantCount(0)
	})
}

func TestKillTimeout(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.up()
		id := w.s.place(w.c.NodeID(), job(map[string]any{"ignore_signal": true}), 0)
		w.after(time.Second)
		w.s.stop(id)
		w.after(api.DefaultKillTimeout - time.Second)
		w.wantPhase(id, 0, api.PhaseRunning)
		w.after(2 * time.Second)
		st := w.wantPhase(id, 0, api.PhaseComplete)
		if st.Signal != 9 {
			t.Errorf("it was killed, and is reported as %+v", st)
		}
	})
}

func TestFailedStopIsRetried(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.up()
		id := w.s.place(w.c.NodeID(), job(nil), 0)
		w.after(time.Second)
		w.engine.Break("the engine is down")
		w.s.stop(id)
		w.after(500 * time.Millisecond)
		w.wantMessage(id, 0, api.PhaseRunning, "stop failed: the engine is down; retrying in 1s")
		w.engine.Break("")
		w.after(time.Second)
		w.wantPhase(id, 0, api.PhaseComplete)
		w.wantCount(0)
	})
}

func TestContainerRemovedByOthers(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.up()
		id := w.s.place(w.c.NodeID(), job(nil), 0)
		w.after(time.Second)
		w.down()
		w.engine.Erase(id)
		w.up()
		w.after(2 * time.Second)
		w.wantPhase(id, 1, api.PhaseRunning)
	})
}

func shutdownDelay(delay time.Duration) func(*api.Job) {
	return func(j *api.Job) { j.Tasks[0].ShutdownDelay = delay }
}

// TestStopStages stops allocations in each stage, with and without a shutdown delay.
func TestStopStages(t *testing.T) {
	const delay = 10 * time.Second
	healthy := func(a *allocation) { a.Status.Health = api.HealthHealthy }
	waiting := with(run(1), func(a *allocation) {
		a.Stage, a.Instance, a.Due, a.Status.Phase = stagePending, driver.Handle{}, at(20), api.PhasePending
	})
	for _, c := range []struct {
		name      string
		a         allocation
		delay     time.Duration
		skipDelay bool
		stage     stage
		due       time.Time
		says      string
	}{
		{"healthy instance is delayed", with(run(0), healthy), delay, false, stageStopping, at(15),
			"stopping after a shutdown delay of 10s"},
		{"new instance is delayed", run(0), delay, false, stageStopping, at(15),
			"stopping after a shutdown delay of 10s"},
		{"no delay configured", with(run(0), healthy), 0, false, stageStopping, time.Time{}, ""},
		{"delay skipped on request", with(run(0), healthy), delay, true, stageStopping, time.Time{}, ""},
		{"unhealthy instance is not delayed", with(run(0),
			func(a *allocation) { a.Status.Health = api.HealthUnhealthy }), delay, false, stageStopping, time.Time{},
			""},
		{"waiting to restart", waiting, delay, false, stageTerminal, time.Time{}, "stopped"},
		{"start in flight", with(waiting, func(a *allocation) { a.Stage = stageStarting }),
			delay, false, stageStopping, time.Time{}, ""},
		{"not yet listed by the driver", with(run(0), func(a *allocation) { a.Stage = stageUnknown }),
			delay, false, stageUnknown, time.Time{}, "stopping after a shutdown delay of 10s"},
	} {
		a := c.a
		if c.skipDelay {
			a.stopNow("stopped")
		} else {
			a.stopAfter(c.delay, "stopped", at(5))
		}
		if a.Stage != c.stage || !a.Due.Equal(c.due) || wording.Reason(a.Status.Message) != c.says ||
			a.Status.Health == api.HealthHealthy && c.delay > 0 && !c.skipDelay {
			t.Errorf("%s: stage %d, due %v, %v, %q; want stage %d, due %v, %q", c.name, a.Stage, a.Due,
				a.Status.Health, a.Status.Message, c.stage, c.due, c.says)
		}
	}
}

func TestShutdownDelay(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.up()
		id := w.s.place(w.c.NodeID(), job(nil, shutdownDelay(30*time.Second)), 0)
		w.after(time.Second + api.DefaultMinHealthyTime)
		w.wantHealth(id, api.HealthHealthy)
		w.s.stop(id)
		w.after(29 * time.Second)
		st := w.wantPhase(id, 0, api.PhaseRunning)
		if st.Health != api.HealthUnknown ||
			wording.Reason(st.Message) != "stopping after a shutdown delay of 30s" {
			t.Errorf("unexpected status during the delay: %+v", st)
		}
		w.wantCount(1)
		w.after(2 * time.Second)
		w.wantMessage(id, 0, api.PhaseComplete, "stopped")
		w.wantCount(0)
	})
}

func TestShutdownDelaySurvivesAgentRestart(t *testing.T) {
	for _, away := range []time.Duration{5 * time.Second, time.Minute} {
		t.Run(fmt.Sprint(away), func(t *testing.T) {
			inWorld(t, func(t *testing.T, w *world) {
				w.up()
				id := w.s.place(w.c.NodeID(), job(nil, shutdownDelay(30*time.Second)), 0)
				w.after(10 * time.Second)
				before := w.only()
				w.s.stop(id)
				w.after(10 * time.Second)
				w.down()
				w.after(away)
				w.up()
				if away < 20*time.Second {
					w.after(20*time.Second - away - time.Second)
					if st := w.wantPhase(id, 0, api.PhaseRunning); st.Health != api.HealthUnknown ||
						w.only() != before {
						t.Errorf("after the restart it is reported as %+v", st)
					}
				}
				w.after(2 * time.Second)
				w.wantPhase(id, 0, api.PhaseComplete)
				w.wantCount(0)
			})
		})
	}
}

func TestSkipShutdownDelay(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.up()
		waits := w.s.place(w.c.NodeID(), job(nil, shutdownDelay(time.Hour)), 0)
		runs := w.s.place(w.c.NodeID(), job(nil, shutdownDelay(time.Hour), named("other")), 0)
		w.after(10 * time.Second)
		w.s.stop(waits)
		w.after(time.Minute)
		w.wantPhase(waits, 0, api.PhaseRunning)
		w.s.stopNow(waits)
		w.s.stopNow(runs)
		w.after(time.Second)
		w.wantPhase(waits, 0, api.PhaseComplete)
		w.wantPhase(runs, 0, api.PhaseComplete)
		w.wantCount(0)
	})
}

func TestExitDuringShutdownDelay(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.up()
		id := w.s.place(w.c.NodeID(), job(nil, shutdownDelay(time.Hour)), 0)
		w.after(10 * time.Second)
		w.s.stop(id)
		w.after(time.Minute)
		w.engine.Kill(id, driver.Exit{Code: 1})
		w.after(time.Second)
		if st := w.wantPhase(id, 0, api.PhaseComplete); st.ExitCode != 1 {
			t.Errorf("unexpected final status: %+v", st)
		}
		w.wantCount(0)
	})
}
