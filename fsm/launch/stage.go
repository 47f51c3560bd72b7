package launch

import (
	"cmp"
	"iter"
	"math"
	"slices"

	"cube/api"
)

// Stage is how far a run has got; see api.RunState.
type Stage uint8

const (
	Queued Stage = iota
	Active
	Finished
)

// staged orders the runs of a parent by stage. Finished runs are in the order in which they finished, so that a long
// run's result is kept as long as a short one's. The others are in the order of their launch.
type staged struct {
	child
	stage  Stage
	finish uint64
}

func stagedLess(a, b *staged) bool {
	if a.parent != b.parent {
		return a.parent < b.parent
	}
	return cmp.Or(cmp.Compare(a.stage, b.stage), cmp.Compare(a.finish, b.finish), cmp.Compare(a.create, b.create)) < 0
}

func stagedOf(run *api.Job) staged {
	s := staged{child{run.Parent, run.CreateIndex, run.Name}, Active, run.Run.FinishIndex}
	if run.Run.Queued {
		s.stage = Queued
	} else if s.finish != 0 {
		s.stage = Finished
	}
	return s
}

func (t *Table) runsFrom(first staged) iter.Seq[string] {
	return func(yield func(string) bool) {
		t.stages.Ascend(first, func(s staged) bool {
			return s.parent == first.parent && s.stage == first.stage && yield(s.name)
		})
	}
}

// RunsInStage yields the parent's runs in a stage, oldest first. The table must not change meanwhile.
func (t *Table) RunsInStage(parent string, stage Stage) iter.Seq[string] {
	return t.runsFrom(staged{child: child{parent: parent}, stage: stage})
}

// FinishedAfter yields the parent's runs that have finished after a log index, in the order in which they did.
func (t *Table) FinishedAfter(parent string, index uint64) iter.Seq[string] {
	return t.runsFrom(staged{child{parent: parent, create: math.MaxUint64}, Finished, index})
}

// LastFinish returns the log index at which a run of the parent last finished, or 0.
func (t *Table) LastFinish(parent string) (index uint64) {
	t.stages.Descend(staged{child{parent: parent}, Finished, math.MaxUint64}, func(s staged) bool {
		if s.parent == parent {
			index = s.finish
		}
		return false
	})
	return index
}

// First returns the parent's oldest run in a stage, or "".
func (t *Table) First(parent string, stage Stage) string {
	for name := range t.RunsInStage(parent, stage) {
		return name
	}
	return ""
}

// Count returns the number of the parent's runs in the given stages. It takes time in proportion to the result.
func (t *Table) Count(parent string, stages ...Stage) (n int) {
	for _, stage := range stages {
		for range t.RunsInStage(parent, stage) {
			n++
		}
	}
	return n
}

// MustQueue reports whether another run of the parent would exceed its limit. parent may be nil.
func (t *Table) MustQueue(parent *api.Job) bool {
	if parent == nil || parent.Parameterized == nil {
		return false
	}
	limit := parent.Parameterized.Parallel
	return limit > 0 && t.Count(parent.Name, Active) >= limit
}

// KeptChildren is the number of finished runs that a periodic job keeps.
const KeptChildren = 10

// Expired returns the finished runs that the named job no longer keeps, oldest first. parent is nil if it was purged.
func (t *Table) Expired(name string, parent *api.Job) []string {
	keep := KeptChildren
	if parent == nil {
		keep = 0
	} else if p := parent.Parameterized; p != nil {
		keep = cmp.Or(p.Keep, api.DefaultKeep)
	}
	finished := slices.Collect(t.RunsInStage(name, Finished))
	return finished[:max(0, len(finished)-keep)]
}
