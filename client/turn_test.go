package client

import (
	"runtime"
	"testing"
	"time"

	"cube/api"
	"cube/api/reason"
	"cube/internal/model"
)

func TestBusyNodeStartsFewerAtOnce(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(2))
	inWorld(t, func(t *testing.T, w *world) {
		w.up()
		w.engine.SlowStarts(40 * time.Second)
		var ids []api.ID
		for slot := range uint32(10) {
			ids = append(ids, w.s.place(w.c.NodeID(), job(nil, withoutRestarts), slot))
		}
		w.after(15 * time.Second)
		for _, want := range [][2]int{{4, 6}, {2, 4}, {2, 2}, {2, 0}} {
			said := map[api.Reason]int{}
			for _, id := range ids {
				said[w.s.status(id).Message]++
			}
			if got := [2]int{said[reason.SlowStart.New("fake")], said[reason.AwaitTurn.New()]}; got != want {
				t.Errorf("starting and waiting: %v, want %v", got, want)
			}
			w.after(40 * time.Second)
		}
		w.wantCount(10)

		w.engine.SlowStarts(time.Second)
		for slot := range uint32(60) {
			w.s.place(w.c.NodeID(), job(nil), 10+slot)
		}
		w.after(6 * time.Second) // Their number doubles each second.
		w.wantCount(70)
	})
}

func TestVerySlowEngineGetsThere(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.up()
		w.engine.SlowStarts(4 * time.Minute)
		first := w.s.place(w.c.NodeID(), job(nil), 0)
		w.after(5 * time.Minute)
		if st := w.wantPhase(first, 0, api.PhaseFailed); st.Failure != model.FailureEngine {
			t.Errorf("the task is blamed: %+v", st)
		}
		w.engine.SlowStarts(time.Second)
		w.s.place(w.c.NodeID(), job(nil, named("quick")), 0)
		w.after(time.Minute)
		w.engine.SlowStarts(4 * time.Minute)
		second := w.s.place(w.c.NodeID(), job(nil), 0)
		w.after(5 * time.Minute)
		w.wantPhase(second, 0, api.PhaseRunning)
	})
}

func TestStuckStartOfAnExclusiveInstanceIsAwaited(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.up()
		w.engine.SlowStarts(time.Hour)
		id := w.s.place(w.c.NodeID(), job(nil, func(j *api.Job) { j.Tasks[0].Disconnect.LostAfter = time.Hour }), 0)
		w.after(10 * time.Minute)
		w.s.stop(id)
		w.after(10 * time.Minute)
		w.wantMessage(id, 0, api.PhasePreparing, "the node has not started it after 3m, and may need a restart")
		w.after(time.Hour)
		w.wantPhase(id, 0, api.PhaseComplete)
		w.wantCount(0)
	})
}

func TestStuckHooksDoNotHoldTheAllocation(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.up()
		w.engine.SlowStarts(5 * time.Second)
		id := w.s.place(w.c.NodeID(), job(nil, func(j *api.Job) {
			j.Tasks[0].Parts = []api.TaskPart{
				{Name: "proxy", Kind: api.KindSidecar}, {Name: "clean", Kind: api.KindPoststop},
			}
		}), 0)
		w.after(2 * time.Second)
		w.engine.SlowStarts(24 * time.Hour)
		w.after(10 * time.Minute)
		if st := w.wantPhase(id, 0, api.PhaseFailed); st.Failure != model.FailureEngine {
			t.Errorf("the task is blamed: %+v", st)
		}
		w.wantCount(0)
	})
}

func TestEngineThatAnswersLateIsUsed(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.up()
		w.after(time.Minute)
		w.engine.SlowAnswers(12 * time.Second)
		w.after(90 * time.Second)
		id := w.s.place(w.c.NodeID(), job(nil), 0)
		for range 120 {
			w.after(time.Second)
			if d := w.c.node.Describe().Drivers["fake"]; !d.Healthy {
				t.Errorf("the driver is %+v", d)
				break
			}
		}
		w.wantPhase(id, 0, api.PhaseRunning)
	})
}
