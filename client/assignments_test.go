package client

import (
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"cube/api"
	"cube/api/wording"
	"cube/client/driver"
)

func TestDiff(t *testing.T) {
	assigned := func(change func(*api.Assignment)) []api.Assignment {
		w := api.Assignment{ID: 7, Job: "web", Task: "web", Version: 1, Phase: api.PhaseRunning, Seq: 5}
		change(&w)
		return []api.Assignment{w}
	}
	as := func(*api.Assignment) {}
	stop := func(w *api.Assignment) { w.Desired = api.DesiredStop }
	lost := func(w *api.Assignment) { w.Phase = api.PhaseLost }
	running := run(0)
	reported := with(running, func(a *allocation) { a.Acked = 5 })
	done := with(running, func(a *allocation) { a.finish(api.PhaseComplete, "stopped") })
	for _, c := range []struct {
		name   string
		known  *allocation
		change func(*api.Assignment)
		want   []action
	}{
		{"new", nil, as, []action{actionCreate}},
		{"stop of an unknown allocation", nil, stop, []action{actionRefuse}},
		{"terminal and unknown", nil, lost, nil},
		{"unchanged", &reported, as, nil},
		{"to stop", &running, stop, []action{actionStop}},
		{"stop with a higher server Seq", &reported, func(w *api.Assignment) { stop(w); w.Seq = 9 },
			[]action{actionReport, actionStop}},
		{"lost allocation stays lost", &running, lost, []action{actionStop}},
		{"another version", &reported, func(w *api.Assignment) { w.Version = 2 }, []action{actionUpdate}},
		{"not reported yet", &running, func(w *api.Assignment) { w.Seq = 3 }, nil},
		{"reported, and forgotten by the servers", &reported, func(w *api.Assignment) { w.Seq = 3 },
			[]action{actionReport}},
		{"higher server Seq", &reported, func(w *api.Assignment) { w.Seq = 9 }, []action{actionReport}},
		{"different status with the same Seq", &reported, func(w *api.Assignment) { w.Phase = api.PhasePreparing },
			[]action{actionReport}},
		{"a later run is known", &running, func(w *api.Assignment) { w.Restarts = 4 }, []action{actionRestart}},
		{"terminal only on the client", &done, as, []action{actionReport}},
		{"stop of a terminal allocation", &done, stop, []action{actionReport}},
		{"ended on both sides", &done, lost, nil},
	} {
		var got []action
		for _, ch := range diff(assigned(c.change), func(api.ID) *allocation { return c.known }) {
			got = append(got, ch.Do)
		}
		if !cmp.Equal(got, c.want) {
			t.Errorf("%s: %v, want %v", c.name, got, c.want)
		}
	}
}

// BenchmarkDiff compares the assignments from one poll: 200 known allocations and a new one.
func BenchmarkDiff(b *testing.B) {
	const instances = 200
	known := make(map[api.ID]*allocation, instances)
	var assigned []api.Assignment
	for id := api.ID(1); id <= instances; id++ {
		a := run(0)
		a.ID, a.Acked = id, 5
		known[id] = &a
		assigned = append(assigned, api.Assignment{ID: id, Job: "web", Task: "web", Version: 1,
			Phase: api.PhaseRunning, Seq: 5})
	}
	assigned = append(assigned, api.Assignment{ID: instances + 1, Job: "web", Task: "web", Version: 1})
	b.ReportAllocs()
	for b.Loop() {
		if got := diff(assigned, func(id api.ID) *allocation { return known[id] }); len(got) != 1 ||
			got[0].Do != actionCreate {
			b.Fatalf("%v", got)
		}
	}
	b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(b.N*instances), "ns/instance")
}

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
			w.s.jobs[specKey{next.Name, 2}] = next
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
