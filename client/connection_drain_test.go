package client

import (
	"testing"
	"time"

	"cube/api"
	"cube/client/driver"
)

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
		w.after(2 * countInterval)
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

// Only an instance that has been healthy in its current run can have received traffic.
func TestDrainNeedsEarlierHealth(t *testing.T) {
	healthy := func(s *api.AllocationStatus) { s.Health = api.HealthHealthy }
	unhealthy := func(s *api.AllocationStatus) { s.Health = api.HealthUnhealthy }
	restarted := func(s *api.AllocationStatus) { s.Restarts, s.Health = 1, api.HealthUnknown }
	type history []func(*api.AllocationStatus)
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
		a.stopGracefully(&policy{Drain: time.Minute}, "stopped", at(5))
		if got := a.draining(at(5)); got != c.drains {
			t.Errorf("%s: draining = %v", name, got)
		}
	}
}
