package client

import (
	"testing"
	"time"

	"cube/api"
	"cube/client/driver"
	"cube/internal/model"
)

func TestIdleNodeReportsLoad(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.up()
		w.after(10*time.Minute + time.Second)
		if n := w.s.reportCount(); n < 58 || n > 62 {
			t.Errorf("%d reports in ten quiet minutes, want about 60", n)
		}
	})
}

func TestReportSpacing(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.tune = func(c *Config) { c.Tuning.LoadInterval = -1 }
		w.s.spacing = time.Second
		w.up()
		for slot := range uint32(50) {
			id := w.s.place(w.c.NodeID(), job(map[string]any{"run_for": "1h"}, healthyAfter(time.Hour)), slot)
			w.after(100 * time.Millisecond)
			if slot == 0 && len(w.s.history(id)) != 1 {
				t.Errorf("got %d statuses, want the first change to be sent immediately", len(w.s.history(id)))
			}
		}
		w.after(5 * time.Second)
		if w.s.reportCount() > 7 {
			t.Errorf("%d reports in five seconds, one second apart", w.s.reportCount())
		}
		w.s.set(func() {
			for _, r := range w.s.rows {
				if r.status.Phase != api.PhaseRunning {
					t.Errorf("%+v", r.status)
				}
			}
		})
	})
}

func TestFailedReportsAreRepeated(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.up()
		id := w.s.place(w.c.NodeID(), job(nil), 0)
		w.after(time.Second)
		w.s.set(func() { w.s.failing = api.Errorf(api.CodeNoLeader, "no leader") })
		w.engine.Kill(id, driver.Exit{Code: 9})
		w.after(time.Minute)
		w.s.set(func() { w.s.failing = nil })
		w.after(10 * time.Second)
		if st := w.wantPhase(id, 1, api.PhaseRunning); st.ExitCode != 9 {
			t.Errorf("reported as %+v", st)
		}
	})
}

func TestStatusNumbersGrow(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.up()
		id := w.s.place(w.c.NodeID(), job(map[string]any{"run_for": "2s", "exit_code": 1, "start_delay": "1s"}), 0)
		for range 20 {
			w.after(7 * time.Second)
			w.down()
			w.up()
		}
		h := w.s.history(id)
		for i := 1; i < len(h); i++ {
			if h[i].Seq <= h[i-1].Seq || model.ProgressLess(h[i].Restarts, h[i].Phase, h[i-1].Restarts, h[i-1].Phase) {
				t.Errorf("status %+v follows %+v", h[i], h[i-1])
			}
		}
		if len(h) < 10 {
			t.Errorf("only %d statuses", len(h))
		}
	})
}

func TestUnknownAllocationTriggersResync(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.up()
		id := w.s.place(w.c.NodeID(), job(nil), 0)
		w.after(time.Second)
		w.s.set(func() { delete(w.s.rows, id) }) // the servers lose the allocation without telling the node
		w.engine.Kill(id, driver.Exit{Code: 1})
		w.after(5 * time.Second)
		w.wantCount(0)
	})
}

// The servers no longer trust their data about the node, so the node resends every status before reporting that it is
// ready.
func TestReconnectedNodeReportsEverything(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.up()
		var ids []api.ID
		for slot := range uint32(5) {
			ids = append(ids, w.s.place(w.c.NodeID(), job(nil), slot))
		}
		w.after(time.Minute)
		w.s.set(func() { w.s.anew = true })
		w.s.cut(time.Minute, w)
		w.s.set(func() {
			if w.s.unreported != 0 || w.s.unready || w.s.anew {
				t.Errorf("registered again: %t, ready: %t, instances unreported at that time: %d", !w.s.anew,
					!w.s.unready, w.s.unreported)
			}
		})
		for _, id := range ids {
			if st := w.wantPhase(id, 0, api.PhaseRunning); st.Health != api.HealthHealthy {
				t.Errorf("%+v", st)
			}
		}
	})
}
