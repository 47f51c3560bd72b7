package instance

import (
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"cube/api"
	"cube/internal/model"
)

func TestDiff(t *testing.T) {
	assigned := func(change func(*model.Assignment)) []model.Assignment {
		w := model.Assignment{ID: 7, Job: "web", Task: "web", Version: 1, Phase: api.PhaseRunning, Seq: 5}
		change(&w)
		return []model.Assignment{w}
	}
	as := func(*model.Assignment) {}
	stop := func(w *model.Assignment) { w.Desired = api.DesiredStop }
	lost := func(w *model.Assignment) { w.Phase = api.PhaseLost }
	running := run(0)
	reported := with(running, func(a *State) { a.Acked = 5 })
	done := with(running, func(a *State) { a.finish(api.PhaseComplete, "stopped") })
	for _, c := range []struct {
		name   string
		known  *State
		change func(*model.Assignment)
		want   []action
	}{
		{"new", nil, as, []action{actionCreate}},
		{"stop of an unknown allocation", nil, stop, []action{actionRefuse}},
		{"terminal and unknown", nil, lost, nil},
		{"unchanged", &reported, as, nil},
		{"to stop", &running, stop, []action{actionStop}},
		{"stop with a higher server Seq", &reported, func(w *model.Assignment) { stop(w); w.Seq = 9 },
			[]action{actionReport, actionStop}},
		{"lost allocation stays lost", &running, lost, []action{actionStop}},
		{"another version", &reported, func(w *model.Assignment) { w.Version = 2 }, []action{actionUpdate}},
		{"not reported yet", &running, func(w *model.Assignment) { w.Seq = 3 }, nil},
		{"reported, and forgotten by the servers", &reported, func(w *model.Assignment) { w.Seq = 3 },
			[]action{actionReport}},
		{"higher server Seq", &reported, func(w *model.Assignment) { w.Seq = 9 }, []action{actionReport}},
		{"different status with the same Seq", &reported, func(w *model.Assignment) { w.Phase = api.PhasePreparing },
			[]action{actionReport}},
		{"a later run is known", &running, func(w *model.Assignment) { w.Restarts = 4 }, []action{actionRestart}},
		{"terminal only on the client", &done, as, []action{actionReport}},
		{"stop of a terminal allocation", &done, stop, []action{actionReport}},
		{"ended on both sides", &done, lost, nil},
	} {
		var got []action
		for _, ch := range changesFor(assigned(c.change), func(api.ID) *State { return c.known }) {
			got = append(got, ch.do)
		}
		if !cmp.Equal(got, c.want) {
			t.Errorf("%s: %v, want %v", c.name, got, c.want)
		}
	}
}

// A node that has lost its state takes the version from an instance's labels. The servers only send the assigned one.
func TestLaterRunUsesAssignedVersion(t *testing.T) {
	a := run(0)
	w := model.Assignment{ID: a.ID, Job: a.Job, Task: a.Task, Version: a.Version + 1, Slot: 4,
		Phase: api.PhaseRunning, Restarts: 4, Seq: 9}
	for _, c := range changesFor([]model.Assignment{w}, func(api.ID) *State { return &a }) {
		c.record(&a, nil, time.Time{})
	}
	if a.Stage != StagePending || a.Version != w.Version || a.Slot != w.Slot {
		t.Errorf("stage %v, version %d, slot %d; want a start of version %d in slot %d",
			a.Stage, a.Version, a.Slot, w.Version, w.Slot)
	}
}

// BenchmarkDiff compares the assignments from one poll: 200 known allocations and a new one.
func BenchmarkDiff(b *testing.B) {
	const instances = 200
	known := make(map[api.ID]*State, instances)
	var assigned []model.Assignment
	for id := api.ID(1); id <= instances; id++ {
		a := run(0)
		a.ID, a.Acked = id, 5
		known[id] = &a
		assigned = append(assigned, model.Assignment{ID: id, Job: "web", Task: "web", Version: 1,
			Phase: api.PhaseRunning, Seq: 5})
	}
	assigned = append(assigned, model.Assignment{ID: instances + 1, Job: "web", Task: "web", Version: 1})
	b.ReportAllocs()
	for b.Loop() {
		if got := changesFor(assigned, func(id api.ID) *State { return known[id] }); len(got) != 1 ||
			got[0].do != actionCreate {
			b.Fatalf("%v", got)
		}
	}
	b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(b.N*instances), "ns/instance")
}

func TestApplyDirective(t *testing.T) {
	orphan := with(run(0), func(a *State) { a.Orphan = true })
	for _, c := range []struct {
		name      string
		a         State
		directive model.Directive
		stage     Stage
		orphan    bool
	}{
		{"run", run(0), model.DirectiveRun, StageRunning, false},
		{"run again", orphan, model.DirectiveRun, StageRunning, false},
		{"stop", run(0), model.DirectiveStop, StageStopping, false},
		{"leave", run(0), model.DirectiveShutdown, StageStopping, false},
		{"unknown", run(0), model.DirectiveUnknown, StageStopping, true},
		{"held", run(0), model.DirectiveHold, StageRunning, true},
		{"no longer held", orphan, model.DirectiveUnknown, StageStopping, true},
	} {
		if a := applyDirective(c.a, c.directive, nil, at(10)); a.Stage != c.stage || a.Orphan != c.orphan {
			t.Errorf("%s: stage %d, orphan %v; want stage %d, %v", c.name, a.Stage, a.Orphan, c.stage, c.orphan)
		}
	}
}
