package client

import (
	"testing"
	"time"

	"cube/api"
	"cube/api/wording"
	"cube/internal/model"
)

// stopOnClientAfter sets stop_on_client_after.
func stopOnClientAfter(d time.Duration) func(*api.Job) {
	return func(j *api.Job) { j.Tasks[0].Disconnect.StopOnClientAfter = d }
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
		if st := w.wantPhase(short, 0, api.PhaseFailed); st.Failure != model.FailureDisconnect ||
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
