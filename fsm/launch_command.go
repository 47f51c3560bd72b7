package fsm

import (
	"cube/api"
	"cube/fsm/launch"
)

// LaunchJob launches a run of a periodic or parameterized job. The run is a separate job. See package launch.
type LaunchJob struct{ launch.Request }

func (*LaunchJob) kind() Kind { return kindLaunchJob }

// launchJob launches a child job. The scheduled time is recorded even if the launch is skipped.
func (s *state) launchJob(b *LaunchJob, who string) Result {
	row := s.jobs.get(b.Name)
	parent := row.current()
	if parent == nil {
		return refused(s.index, noJob(b.Name))
	}
	jobs := launch.Jobs{Exists: s.isJob, Finished: s.finished, Job: s.currentJob}
	if b.Dispatch != nil {
		return s.dispatchJob(b, parent, jobs, who)
	}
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
	d, err := s.jobs.launches.Dispatch(parent, b.Dispatch, jobs, who,
		func() string { return s.text.Format(s.newID())[:8] })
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
	s.emit(launch.LaunchedEvent(d.Child))
	r.Registered = []RegisteredJob{s.registerJob(d.Child, registration{cause: api.CauseLaunch, who: who})}
	return r
}

// Launches returns the table of launched jobs and their parents.
func (s *Snapshot) Launches() *launch.Table { return &s.jobs.launches }

// LaunchesKey returns the watch key for the launch schedule. The key contains a slash, so it cannot collide with a job
// name.
func LaunchesKey() WatchKey { return WatchKey{Table: TableJobs, Key: "/launches"} }

// finished reports whether a job has no live allocations and nothing left to schedule.
func (t *tables) finished(name string) bool {
	j := t.jobs.get(name)
	sum := t.counters(j.handle)
	return sum.live == 0 && (sum.open == 0 || j.current().Stopped)
}

// expiredChildren returns a parent's finished children that exceed the retention limit, oldest first.
func (t *tables) expiredChildren(parent string) []string {
	return t.jobs.launches.Expired(parent, t.isJob(parent), t.finished)
}

// expiredAmong looks up the parent of each named job and returns the set of those parents' expired children. Each
// parent is scanned only once.
func (t *tables) expiredAmong(names []string) map[string]bool {
	expired, visited := map[string]bool{}, map[string]bool{}
	for _, name := range names {
		current := t.jobs.get(name).current()
		if current == nil || current.Parent == "" || visited[current.Parent] {
			continue
		}
		visited[current.Parent] = true
		for _, child := range t.expiredChildren(current.Parent) {
			expired[child] = true
		}
	}
	return expired
}

// removable reports whether all instances of a finished job are confirmed to have stopped.
func (t *tables) removable(name string) bool {
	yes := true
	t.eachOfJob(t.jobs.get(name).handle, func(a allocation) bool { yes = t.confirmedGone(&a); return yes })
	return yes
}

// removeChild deletes a launched job completely. Unlike a purge, it leaves no row behind, because the name is never
// reused. If the job has more than maxReaped allocations, this takes several log entries.
func (s *state) removeChild(name string) {
	j := s.jobs.get(name)
	var ended []allocation
	s.eachOfJob(j.handle, func(a allocation) bool { ended = append(ended, a); return len(ended) <= maxReaped })
	for _, a := range ended[:min(len(ended), maxReaped)] {
		s.deleteAllocation(a)
	}
	if len(ended) <= maxReaped {
		s.deleteJob(j)
		s.timeline.Delete(name) // A deleted child job leaves no timeline behind.
		s.jobs.rows.Delete(j)
	}
}

// childGarbage adds expired child jobs to r.
func (s *Snapshot) childGarbage(left *int, r *Reap) {
	for _, parent := range s.jobs.launches.Parents(0) {
		for _, name := range s.expiredChildren(parent) {
			if *left > 0 && s.removable(name) {
				r.Jobs = append(r.Jobs, name)
				*left--
			}
		}
	}
}
