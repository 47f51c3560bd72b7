package fsm

import (
	"slices"

	"cube/api"
	"cube/fsm/launch"
)

// advanceRuns records which runs have finished, and gives their turns to queued ones. It looks at the rows that the
// entry has changed, so no command has to know about runs.
func (s *state) advanceRuns() {
	if s.jobs.launches.Len() == 0 {
		return
	}
	var parents []string
	last := ""
	for _, k := range s.changes {
		ofJob := k.Table == TableJobs || k.Table == TableJobAllocations || k.Table == TableJobEvaluations
		if !ofJob || k.Key == last {
			continue
		}
		last = k.Key
		row := s.jobs.get(k.Key)
		switch {
		case row.current().IsRun():
			s.advanceRun(row)
			parents = append(parents, row.current().Parent)
		case row.current() != nil && row.current().Launches():
			parents = append(parents, row.name)
		}
	}
	slices.Sort(parents)
	for _, name := range slices.Compact(parents) {
		s.startQueuedRuns(s.currentJob(name))
	}
}

func (s *state) advanceRun(row *job) {
	run, finished := row.current(), s.finished(row.name)
	revived := run.ModifyIndex == s.index || s.counters(row.handle).live > 0 // It was restarted, scaled or recovered.
	switch {
	case finished && run.Run.FinishIndex == 0:
		s.setRunState(row, api.RunState{FinishIndex: s.index, Result: s.resultOf(row)})
		s.touch(WatchKey{Table: TableResults, Key: run.Parent})
	case !finished && run.Run.FinishIndex != 0 && revived:
		s.setRunState(row, api.RunState{Queued: s.jobs.launches.MustQueue(s.currentJob(run.Parent))})
	}
}

// resultOf returns the status of a finished run.
func (t *tables) resultOf(row *job) string {
	run, sum := row.current(), t.counters(row.handle)
	switch {
	case run.Stopped:
		return api.JobDead
	case int(sum.counts[api.PhaseComplete]) < t.desired(run, &sum), run.Type.EveryNode() && sum.occupied == 0:
		return api.JobFailed
	}
	return api.JobComplete
}

// startQueuedRuns fills the free turns of a job, which may be nil. The queue of a stopped job waits.
func (s *state) startQueuedRuns(parent *api.Job) {
	for parent != nil && !parent.Stopped {
		next := s.jobs.launches.First(parent.Name, launch.Queued)
		if next == "" || s.jobs.launches.MustQueue(parent) {
			return
		}
		s.giveTurn(s.jobs.get(next))
	}
}

func (s *state) giveTurn(row *job) {
	run := *row.current()
	// A password may have changed while the run waited. If a secret was deleted, the instance says so.
	if pinned, err := s.PinSecrets(&run); err == nil {
		run = *pinned
	}
	run.Run = api.RunState{DequeuedAt: s.time()}
	s.evaluate(s.replaceVersion(row, 0, &run), api.CauseLaunch, "", nil)
}

func (s *state) setRunState(row *job, to api.RunState) *job {
	run := *row.current()
	run.Run = to
	return s.replaceVersion(row, 0, &run)
}

// runsOnce reports whether the allocation belongs to the current version of a run that api.Job.RunsOnce applies to.
func (j *job) runsOnce(a *allocation) bool {
	run := j.current()
	if run == nil || !run.Scheduled || uint64(a.version) != run.Version {
		return false
	}
	i := j.versions[0].task(a.task)
	return i >= 0 && run.RunsOnce(run.Tasks[i])
}

// noteRemovedTry must be called before an allocation is deleted with its node. It keeps the scheduler from taking the
// slot of a run for one that has yet to start.
func (s *state) noteRemovedTry(a *allocation) {
	row := s.jobs.get(s.names[a.job])
	if !row.runsOnce(a) || s.slotDone(row, a.task, a.slot) {
		return
	}
	if run := row.current().Run; run.HasTurn() {
		run.NodeRemoved = true
		s.setRunState(row, run)
	}
}

// noteDeletedResult lets a reader of results find out that it has fallen too far behind.
func (s *state) noteDeletedResult(run *api.Job) {
	if row := s.jobs.get(run.Parent); row.current() != nil && row.current().DeletedResults < run.Run.FinishIndex {
		parent := *row.current()
		parent.DeletedResults = run.Run.FinishIndex
		s.replaceVersion(row, 0, &parent)
	}
}
