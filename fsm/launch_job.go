package fsm

import (
	"slices"

	"cube/api"
	"cube/fsm/launch"
)

// LaunchJob launches a run of a periodic or parameterized job. The run is a separate job. See package launch.
type LaunchJob struct{ launch.Request }

// apply launches a child job. The scheduled time is recorded even if the launch is skipped.
func (b *LaunchJob) apply(s *state, who string) Result {
	row := s.jobs.get(b.Name)
	parent := row.current()
	if parent == nil {
		return refused(s.index, noJob(b.Name))
	}
	if b.Console != nil {
		return s.openConsole(parent, b.Console, who)
	}
	if b.Rehearsal != nil {
		return s.openRehearsal(parent, b.Rehearsal, who)
	}
	jobs := launch.Jobs{Exists: s.isJob, Job: s.currentJob, NoRoom: s.checkStoredRun(parent)}
	jobs.Released = row.launchedVersion()
	if b.Dispatch != nil {
		if jobs.Released == nil && parent.Launches() {
			return refused(s.index, errAwaitsRelease(parent))
		}
		if jobs.NoRoom == nil {
			jobs.NoRoom = s.checkRoomForResults(parent)
		}
		if jobs.NoRoom == nil {
			jobs.NoRoom = s.checkAddresses(parent)
		}
		return s.dispatchJob(b, parent, jobs, who)
	}
	if err := b.CheckDue(parent, s.time()); err != nil {
		return refused(s.index, err)
	}
	s.stopBrokenRuns(parent, who) // A run may have broken since the parent was changed.
	s.advanceRuns()
	jobs.Unplaced = s.unplacedRun(b.Name)
	noted, child, err := s.jobs.launches.Launch(&b.Request, parent, jobs, s.time())
	if err != nil {
		return refused(s.index, err)
	}
	r := s.done()
	s.replaceVersion(row, 0, noted)
	if skipped, ok := launch.SkippedEvent(noted); ok {
		s.emit(skipped)
	}
	if child != nil {
		s.emit(launch.LaunchedEvent(child))
		r.Registered = []RegisteredJob{s.registerJob(child, registration{cause: api.CauseLaunch})}
	}
	return r
}

// dispatchJob handles a dispatch request by launching a child job. If the request is a duplicate, the existing job is
// returned.
func (s *state) dispatchJob(b *LaunchJob, parent *api.Job, jobs launch.Jobs, who string) Result {
	newDigits := func() string { return s.text.Format(s.newID())[:8] }
	d, err := s.jobs.launches.Dispatch(parent, b.Dispatch, jobs, who, newDigits)
	if err != nil {
		return refused(s.index, err)
	}
	r := s.done()
	if d.Existing != nil {
		r.Registered = []RegisteredJob{{Name: d.Existing.Name, Version: d.Existing.Version,
			Evaluation: s.counters(s.jobs.get(d.Existing.Name).handle).open}}
		return r
	}
	s.touch(WatchKey{Table: TableJobs, Key: b.Name}) // Wake anyone who is watching the parent job.
	if d.Child.GetsTokens() {
		d.Child.Dispatched.By = b.By
	}
	s.emit(launch.LaunchedEvent(d.Child))
	r.Registered = []RegisteredJob{s.registerJob(d.Child, registration{cause: api.CauseLaunch, who: who})}
	return r
}

// stopBrokenRuns stops the broken runs that a periodic job launched before it was last changed. Such runs don't get the
// fix. They would block later runs, or hold on to their volumes and capacity. Runs of a parameterized job are left
// alone, because no later run does their work.
func (s *state) stopBrokenRuns(parent *api.Job, who string) {
	if parent.Periodic == nil || parent.AwaitsAnyRelease() {
		return
	}
	for _, name := range s.jobs.launches.Children(parent.Name) {
		row := s.jobs.get(name)
		if run := row.current(); run.CreateIndex >= parent.ModifyIndex || run.Stopped {
			continue
		}
		if !s.finished(name) && s.brokenRun(row) {
			s.stopJob(&StopJob{Name: name}, who)
		}
	}
}

// unplacedRun returns the latest run of a job if the scheduler has found no node for it, or "".
func (t *tables) unplacedRun(parent string) (found string) {
	t.jobs.launches.Each(parent, func(name string) bool {
		if run := t.jobs.get(name); !run.current().Stopped && t.counters(run.handle).live == 0 {
			e := t.evaluations.get(t.counters(run.handle).open)
			if e != nil && slices.ContainsFunc(e.Explanations, func(x api.Explanation) bool { return x.NoNodeFits() }) {
				found = name
			}
		}
		return false
	})
	return found
}

// brokenRun reports whether an unfinished run keeps failing or can't be placed.
func (t *tables) brokenRun(j *job) (broken bool) {
	if sum := t.counters(j.handle); sum.live == 0 {
		e := t.evaluations.get(sum.open)
		return e != nil && len(e.Explanations) > 0
	}
	t.eachOfJob(j.handle, func(a allocation) bool {
		broken = a.wanted() && a.keepsFailing()
		return !broken
	})
	return broken
}

// Launches returns the table of launched jobs and their parents.
func (s *Snapshot) Launches() *launch.Table { return &s.jobs.launches }

// LaunchesKey returns the watch key for the launch schedule. The key contains a slash, so it cannot collide with a job
// name.
func LaunchesKey() WatchKey { return WatchKey{Table: TableJobs, Key: "/launches"} }
