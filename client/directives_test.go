package client

import (
	"testing"
	"time"

	"cube/api"
	"cube/client/driver"
	"cube/internal/model"
)

func TestUnknownInstanceIsStopped(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.up()
		id := w.s.place(w.c.NodeID(), job(nil), 0)
		keep := w.s.place(w.c.NodeID(), job(nil), 1)
		w.after(time.Second)
		w.down()
		w.s.set(func() { delete(w.s.rows, id) })
		w.up()
		w.after(time.Second)
		if i := w.only(); i.Handle.Key.Allocation != keep {
			t.Errorf("unexpected remaining instance: %+v", i)
		}
		if !w.s.nodeIsReady() {
			t.Error("the node isn't ready although the stale instance has stopped")
		}
	})
}

func TestReadyAfterStops(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.up()
		id := w.s.place(w.c.NodeID(), job(map[string]any{"ignore_signal": true}), 0)
		w.after(time.Second)
		w.down()
		w.s.stopNow(id)
		w.up()
		w.after(api.DefaultKillTimeout - time.Second)
		if w.s.nodeIsReady() {
			t.Error("the node is ready although a stale instance is still running")
		}
		w.after(2 * time.Second)
		if !w.s.nodeIsReady() {
			t.Error("the node isn't ready although the stale instance has stopped")
		}
	})
}

func TestRestoredServers(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.up()
		forgotten := w.s.place(w.c.NodeID(), job(nil), 0)
		known := w.s.place(w.c.NodeID(), job(nil), 1)
		w.after(time.Second)
		w.s.change(func(index uint64) {
			w.s.epoch = 2
			w.s.held = true
			delete(w.s.rows, forgotten)
		})
		w.after(9 * time.Minute)
		w.wantCount(2)
		w.down() // the hold survives an agent restart
		w.up()
		w.after(30 * time.Second)
		w.wantCount(2)
		w.down()
		w.s.change(func(uint64) { w.s.held = false })
		w.up()
		w.after(time.Minute)
		if i := w.only(); i.Handle.Key.Allocation != known {
			t.Errorf("unexpected remaining instance: %+v", i)
		}
		w.wantPhase(known, 0, api.PhaseRunning)
	})
}

func TestOrphanKeepsDynamicPort(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.up()
		port := api.PortBinding{Label: "http", Host: 20001, To: 80}
		forgotten := w.s.place(w.c.NodeID(), job(nil), 0, port)
		w.after(time.Second)
		w.s.change(func(uint64) {
			w.s.epoch = 2
			w.s.held = true
			delete(w.s.rows, forgotten)
		})
		w.after(time.Minute)
		rival := w.s.place(w.c.NodeID(), job(nil), 1, port)
		w.after(time.Minute)
		if st := w.wantPhase(rival, 0, api.PhaseFailed); st.Failure != model.FailurePortTaken || st.Port != 20001 {
			t.Errorf("unexpected status: %+v", st)
		}
		if i := w.only(); i.Handle.Key.Allocation != forgotten || !i.Running {
			t.Errorf("unexpected remaining instance: %+v", i)
		}
	})
}

func TestLostAllocationStaysLost(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.up()
		id := w.s.place(w.c.NodeID(), job(nil), 0)
		w.after(time.Second)
		w.s.shut("s1")
		w.s.shut("s2")
		w.s.change(func(index uint64) { w.s.rows[id].status.Phase, w.s.rows[id].index = api.PhaseLost, index })
		w.s.open("s1")
		w.after(10 * time.Second)
		w.wantCount(0)
		w.wantPhase(id, 0, api.PhaseLost)
	})
}

func TestSilentServersStopNothing(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.up()
		id := w.s.place(w.c.NodeID(), job(nil), 0)
		w.after(time.Second)
		w.s.shut("s1")
		w.s.shut("s2")
		w.after(time.Hour)
		if i := w.only(); !i.Running || i.Handle.Key.Restarts != 0 {
			t.Errorf("unexpected instance during the outage: %+v", i)
		}
		w.engine.Kill(id, driver.Exit{Code: 1})
		w.after(time.Minute)
		if i := w.only(); !i.Running || i.Handle.Key.Restarts != 1 {
			t.Errorf("not restarted during the outage: %+v", i)
		}
		w.s.open("s1")
		w.after(10 * time.Second)
		if st := w.wantPhase(id, 1, api.PhaseRunning); st.ExitCode != 1 {
			t.Errorf("unexpected status after the outage: %+v", st)
		}
	})
}
