package client

import (
	"testing"
	"time"

	"cube/api"
	"cube/api/wording"
	"cube/client/core/state"
	"cube/client/driver"
)

func TestStartAndStop(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.up()
		id := w.s.place(w.c.NodeID(), job(nil), 0)
		w.after(time.Second)
		st := w.wantPhase(id, 0, api.PhaseRunning)
		if st.StartedAt == 0 || wording.Reason(st.Message) != "" {
			t.Errorf("a running instance is reported as %+v", st)
		}
		if i := w.only(); i.Job != "web" || i.Task != "web" || i.Version != 1 || !i.Running {
			t.Errorf("unexpected instance: %+v", i)
		}
		w.s.stop(id)
		w.after(time.Second)
		st = w.wantPhase(id, 0, api.PhaseComplete)
		if st.FinishedAt == 0 || wording.Reason(st.Message) != "stopped" {
			t.Errorf("a stopped instance is reported as %+v", st)
		}
		w.wantCount(0)
	})
}

func TestStopUnknownAllocation(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.up()
		w.s.shut("s1")
		w.s.shut("s2")
		id := w.s.place(w.c.NodeID(), job(nil), 0)
		w.s.stop(id)
		w.s.open("s1")
		w.after(10 * time.Second)
		w.wantPhase(id, 0, api.PhaseComplete)
		w.wantCount(0)
	})
}

func TestUpdateInPlace(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.up()
		id := w.s.place(w.c.NodeID(), job(nil), 0)
		w.after(time.Second)
		before := w.only()
		next := job(nil, func(j *api.Job) { j.Version, j.Tasks[0].Restart.Delay = 2, time.Minute })
		w.s.change(func(index uint64) {
			w.s.jobs[state.SpecKey{Job: next.Name, Version: 2}] = next
			w.s.rows[id].Version, w.s.rows[id].index = 2, index
		})
		w.after(time.Second)
		if i := w.only(); i != before {
			t.Errorf("after an in-place update: got %+v, want %+v", i, before)
		}
		// The instance's label still says version 1.
		w.down()
		w.up()
		w.after(time.Second)
		if i := w.only(); i != before {
			t.Errorf("after a restart got %+v, want %+v", i, before)
		}
		w.engine.Kill(id, driver.Exit{Code: 1})
		w.after(50 * time.Second)
		w.wantPhase(id, 1, api.PhasePending)
		w.after(15 * time.Second)
		w.wantPhase(id, 1, api.PhaseRunning)
		if i := w.only(); i.Version != 2 {
			t.Errorf("the next instance has version %d", i.Version)
		}
	})
}
