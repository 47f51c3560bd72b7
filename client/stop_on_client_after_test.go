package client

import (
	"context"
	"testing"
	"time"

	"cube/api"
	"cube/api/wording"
	"cube/client/driver"
)

// stopOnClientAfter sets stop_on_client_after.
func stopOnClientAfter(d time.Duration) func(*api.Job) {
	return func(j *api.Job) { j.Tasks[0].Disconnect.StopOnClientAfter = d }
}

// TestStopDisconnected stops allocations in each stage after their node was disconnected for too long.
func TestStopDisconnected(t *testing.T) {
	p := &policy{Restart: api.DefaultRestart(), StopDisconnected: 2 * time.Minute}
	const text = "disconnected from all servers for 2m (stop_on_client_after is 2m)"
	start := time.Now()
	for _, c := range []struct {
		name  string
		stage stage
		want  stage
		phase api.Phase
	}{
		{"it runs", stageRunning, stageStopping, api.PhaseRunning},
		{"starting", stageStarting, stageStopping, api.PhasePreparing},
		{"waiting to restart", stagePending, stageTerminal, api.PhaseFailed},
		{"stopping", stageStopping, stageStopping, api.PhaseRunning},
		{"terminal", stageTerminal, stageTerminal, api.PhaseComplete},
	} {
		a := run(0)
		a.disconnected = start
		a.Stage = c.stage
		a.Status.Phase = c.phase
		if c.stage == stagePending {
			a.Instance, a.Status.Phase = driver.Handle{}, api.PhasePending
		}
		if c.stage == stageStopping {
			a.StopReason = "stopped"
		}
		a = step(a, evTick{}, p, start.Add(2*time.Minute-time.Millisecond))
		if a.Stage != c.stage {
			t.Errorf("%s: stopped before the deadline", c.name)
		}
		a = step(a, evTick{}, p, start.Add(2*time.Minute))
		if a.Stage != c.want || a.Status.Phase != c.phase {
			t.Errorf("%s: stage %d, %+v", c.name, a.Stage, a.Status)
		}
		switch c.name {
		case "it runs":
			a = step(a, evStopped{}, p, start.Add(3*time.Minute))
		case "starting":
			a = step(a, evStartFailed{Err: context.Canceled}, p, start.Add(3*time.Minute))
		default:
			continue
		}
		if s := a.Status; s.Phase != api.PhaseFailed || s.Failure != api.FailureDisconnect ||
			wording.Reason(s.Message) != text {
			t.Errorf("%s: unexpected final status: %+v", c.name, s)
		}
	}
	if a := run(0); !a.disconnectDeadline(p).IsZero() {
		t.Error("a connected allocation has a disconnect deadline")
	}
}

// A disconnected client only stops tasks that have stop_on_client_after set. It reports the stops after it has
// reconnected.
func TestStopOnClientAfter(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.up()
		short := w.s.place(w.c.NodeID(), job(nil, named("short"), stopOnClientAfter(2*time.Minute)), 0)
		long := w.s.place(w.c.NodeID(), job(nil, named("long"), stopOnClientAfter(time.Hour)), 0)
		ever := w.s.place(w.c.NodeID(), job(nil, named("ever")), 0)
		w.after(10 * time.Second)
		w.wantCount(3)
		w.s.cut(time.Minute, w)
		w.after(90 * time.Second)
		// The node was disconnected twice, but each time only briefly.
		w.wantCount(3)
		w.s.cut(110*time.Second, w)
		w.wantCount(3)
		w.s.cut(3*time.Minute, w)
		w.wantCount(2)
		if st := w.wantPhase(short, 0, api.PhaseFailed); st.Failure != api.FailureDisconnect ||
			wording.Reason(st.Message) != "disconnected from all servers for 2m (stop_on_client_after is 2m)" {
			t.Errorf("unexpected status: %+v", st)
		}
		w.s.cut(2*time.Hour, w)
		w.wantCount(1)
		w.wantPhase(long, 0, api.PhaseFailed)
		w.wantPhase(ever, 0, api.PhaseRunning)
	})
}

// Agent downtime counts as disconnected time only if the node was already disconnected when the agent stopped.
func TestDisconnectedOverRestart(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.up()
		id := w.s.place(w.c.NodeID(), job(nil, stopOnClientAfter(2*time.Minute)), 0)
		w.after(10 * time.Second)
		w.down()
		w.after(time.Hour)
		w.up()
		w.after(5 * time.Minute)
		w.wantPhase(id, 0, api.PhaseRunning)

		w.shutAll()
		w.after(time.Minute)
		w.down()
		w.up()
		w.after(50 * time.Second)
		w.wantCount(1)
		w.after(15 * time.Second)
		w.wantCount(0)
		w.down()
		w.up()
		w.openAll()
		w.after(10 * time.Second)
		w.wantPhase(id, 0, api.PhaseFailed)
		w.wantCount(0)

		id = w.s.place(w.c.NodeID(), job(nil, stopOnClientAfter(2*time.Minute)), 1)
		w.after(10 * time.Second)
		w.down()
		w.shutAll()
		w.up()
		w.after(110 * time.Second)
		w.wantCount(1)
		w.after(15 * time.Second)
		w.wantCount(0)
		w.openAll()
		w.after(10 * time.Second)
		w.wantPhase(id, 0, api.PhaseFailed)
	})
}

func TestLeaderlessServerCountsAsDisconnected(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.up()
		id := w.s.place(w.c.NodeID(), job(nil, stopOnClientAfter(2*time.Minute)), 0)
		w.after(10 * time.Second)
		w.s.change(func(uint64) { w.s.leading = map[string]bool{"s1": false, "s2": false} })
		w.after(150 * time.Second)
		w.wantCount(0)
		w.s.change(func(uint64) { w.s.leading = nil })
		w.after(time.Minute)
		w.wantPhase(id, 0, api.PhaseFailed)
	})
}

func (w *world) shutAll() {
	for _, addr := range w.addrs {
		w.s.shut(addr)
	}
}

func (w *world) openAll() {
	for _, addr := range w.addrs {
		w.s.open(addr)
	}
}

// cut disconnects the node for the given time, and then reconnects it for long enough that the client notices.
func (s *servers) cut(d time.Duration, w *world) {
	w.shutAll()
	w.after(d)
	w.openAll()
	w.after(10 * time.Second)
}
