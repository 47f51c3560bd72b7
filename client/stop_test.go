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
		w.engine.Recover()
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

func drainFor(d time.Duration) func(*api.Job) {
	return func(j *api.Job) {
		j.Tasks[0].Ports = []api.Port{{Label: "http"}}
		j.Tasks[0].Drain = &d
	}
}

// serving returns a healthy instance with open connections.
func (w *world) serving(connections int, edits ...func(*api.Job)) api.ID {
	w.up()
	id := w.s.place(w.c.NodeID(), job(nil, edits...), 0, api.PortBinding{Label: "http", Host: 20000})
	w.after(time.Second + api.DefaultMinHealthyTime)
	w.wantHealth(id, api.HealthHealthy)
	w.engine.SetConnections(id, connections)
	return id
}

func (w *world) wantStopAfter(id api.ID, d time.Duration) {
	const margin = 200 * time.Millisecond
	if d > 0 {
		w.after(d - margin)
		w.wantPhase(id, 0, api.PhaseRunning)
	}
	w.after(2 * margin)
	w.wantPhase(id, 0, api.PhaseComplete)
}

func TestDrainDuration(t *testing.T) {
	for _, c := range []struct {
		name               string
		connections        int
		drain, delay, want time.Duration // in seconds
	}{
		{"no connections", 0, 10, 0, 2},
		{"connections that stay open", 3, 10, 0, 10},
		{"disabled", 3, 0, 0, 0},
		{"shorter than the minimum", 0, 1, 0, 1},
		{"short shutdown delay", 0, 10, 1, 2},
		{"shutdown delay is the minimum", 0, 10, 5, 5},
		{"shutdown delay is not added", 3, 10, 5, 10},
		{"long shutdown delay", 3, 10, 30, 30},
	} {
		t.Run(c.name, func(t *testing.T) {
			inWorld(t, func(t *testing.T, w *world) {
				id := w.serving(c.connections, drainFor(c.drain*time.Second), shutdownDelay(c.delay*time.Second))
				w.s.stop(id)
				w.wantStopAfter(id, c.want*time.Second)
			})
		})
	}
}

func TestDrainEndsWithLastConnection(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		id := w.serving(3, drainFor(time.Hour))
		w.s.stop(id)
		w.after(time.Second)
		w.wantMessage(id, 0, api.PhaseRunning, "stopping: taken out of rotation")
		w.after(time.Minute)
		w.wantMessage(id, 0, api.PhaseRunning, "stopping: 3 connections left")
		w.down()
		w.engine.SetConnections(id, 1)
		w.up()
		w.after(time.Minute)
		w.wantMessage(id, 0, api.PhaseRunning, "stopping: 1 connection left")
		w.engine.SetConnections(id, 0)
		w.after(2 * time.Second)
		w.wantMessage(id, 0, api.PhaseComplete, "stopped")
	})
}

func TestDrainCanBeSkipped(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		id := w.serving(3, drainFor(time.Hour))
		w.s.stop(id)
		w.after(time.Minute)
		w.s.stopNow(id)
		w.wantStopAfter(id, 0)
	})
}

func TestDrainWhenCountHangs(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		id := w.serving(0, drainFor(10*time.Second))
		w.engine.Hang(func(op string, _ driver.Key) <-chan struct{} {
			if op == "connections" {
				return make(chan struct{})
			}
			return nil
		})
		w.s.stop(id)
		w.wantStopAfter(id, 10*time.Second)
	})
}
