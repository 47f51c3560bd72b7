package client

import (
	"sync/atomic"
	"testing"
	"time"

	"cube/api"
	"cube/api/wording"
	"cube/client/driver"
)

func TestFailedStartIsRetried(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.up()
		w.engine.Break("the engine is down")
		id := w.s.place(w.c.NodeID(), job(nil), 0)
		w.after(500 * time.Millisecond)
		st := w.wantPhase(id, 1, api.PhasePending)
		if wording.Reason(st.Message) != "start failed: the engine is down; restart 1 in 1s" ||
			st.Failure != api.FailureStart {
			t.Errorf("a start that failed is reported as %+v", st)
		}
		w.engine.Break("")
		w.after(2 * time.Second)
		if st := w.wantPhase(id, 1, api.PhaseRunning); st.Failure != api.FailureNone {
			t.Errorf("after its start it is reported as %+v", st)
		}
	})
}

func TestUnknownVariableFailsStart(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.up()
		id := w.s.place(w.c.NodeID(), job(nil, func(j *api.Job) {
			j.Tasks[0].Env = map[string]string{"A": "${meta.zone}", "B": "${meta.rack}", "C": "${attr.gpu}"}
		}), 0)
		w.after(time.Second)
		w.wantMessage(id, 1, api.PhasePending,
			"start failed: unknown variables on node node-a: ${attr.gpu}, ${meta.zone}; restart 1 in 5m")
	})
}

func TestPortInUseFailsAtOnce(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.up()
		w.engine.TakePort(20001, true)
		id := w.s.place(w.c.NodeID(), job(nil), 0, api.PortBinding{Label: "http", Host: 20001, To: 80})
		w.after(time.Second)
		st := w.wantPhase(id, 0, api.PhaseFailed)
		if st.Failure != api.FailurePortTaken || st.Port != 20001 {
			t.Errorf("a taken port is reported as %+v", st)
		}
	})
}

func TestPullProgress(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.up()
		id := w.s.place(w.c.NodeID(), job(map[string]any{"start_delay": "1m"}), 0)
		w.after(time.Second)
		w.wantMessage(id, 0, api.PhasePreparing, "waiting for 1m0s")
	})
}

func TestHungCallBlocksOnlyItsAllocation(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.up()
		other := w.s.place(w.c.NodeID(), job(nil), 0)
		w.after(time.Second)
		release := make(chan struct{})
		var starts atomic.Int32
		w.engine.Hang(func(op string, key driver.Key) <-chan struct{} {
			if op == "start" && starts.Add(1) == 1 {
				return release
			}
			return nil
		})
		hung := w.s.place(w.c.NodeID(), job(nil), 1)
		w.after(time.Second)
		next := w.s.place(w.c.NodeID(), job(nil), 2)
		w.s.stop(other)
		w.after(time.Second)
		w.wantPhase(hung, 0, api.PhasePreparing)
		w.wantPhase(next, 0, api.PhaseRunning)
		w.wantPhase(other, 0, api.PhaseComplete)
		close(release)
		w.after(time.Second)
		w.wantPhase(hung, 0, api.PhaseRunning)
	})
}

func TestAttackHoldingAllStartSlots(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.tune = func(c *Config) { c.Tuning.Starts = 2 }
		w.up()
		place := func(name, delay string) (last api.ID) {
			j := job(map[string]any{"start_delay": delay}, named(name))
			for slot := range uint32(3) {
				last = w.s.place(w.c.NodeID(), j, slot)
				w.after(time.Second)
			}
			return last
		}
		slow, other := place("slow:web", "2m"), place("shop:web", "5s")
		w.after(time.Minute)
		w.wantPhase(other, 0, api.PhaseRunning)
		w.wantPhase(slow, 0, api.PhasePending)
		w.after(4 * time.Minute)
		w.wantPhase(slow, 0, api.PhaseRunning)
	})
}
