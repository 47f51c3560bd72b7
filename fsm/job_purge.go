package fsm

import (
	"slices"

	"cube/api"
	"cube/internal/model"
)

// finished reports whether a job has no live allocations and nothing left to schedule.
func (t *tables) finished(name string) bool {
	j := t.jobs.get(name)
	sum := t.counters(j.handle)
	if sum.live != 0 {
		return false
	}
	nothingToSchedule := sum.open == 0 && !j.current().Run.Queued
	return nothingToSchedule || j.current().Stopped
}

// expiredChildren returns a parent's finished children that exceed the retention limit, oldest first.
func (t *tables) expiredChildren(parent string) []string {
	return append(t.jobs.launches.Expired(parent, t.currentJob(parent)), t.expiredOneOffs(parent)...)
}

// expiredAmong looks up the parent of each named job and returns the expired children of those parents as a set. Each
// parent is scanned only once.
func (t *tables) expiredAmong(names []string) map[string]bool {
	expired, visited := map[string]bool{}, map[string]bool{}
	for _, name := range names {
		current := t.jobs.get(name).current()
		if current == nil || current.Parent == "" {
			continue
		}
		if visited[current.Parent] {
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
	if j := s.jobs.get(name); s.deleteAllocationsOf(j) {
		s.deleteJob(j)
		s.forgetJob(j)
	}
}

// deleteAllocationsOf deletes up to maxReaped allocations of a removable job, and reports whether those were all.
func (s *state) deleteAllocationsOf(j *job) bool {
	var ended []allocation
	s.eachOfJob(j.handle, func(a allocation) bool { ended = append(ended, a); return len(ended) <= maxReaped })
	for _, a := range ended[:min(len(ended), maxReaped)] {
		s.deleteAllocation(a)
	}
	return len(ended) <= maxReaped
}

// forgetJob deletes the row and the timeline of a purged job.
func (s *state) forgetJob(j *job) {
	s.timeline.Delete(j.name)
	s.jobs.rows.Delete(j)
	s.stored.add(api.RootNamespaceOf(j.name), -nameBytes)
}

// childGarbage adds expired child jobs to r.
func (s *Snapshot) childGarbage(left *int, r *Reap) {
	parents := append(s.jobs.launches.Parents(0), s.jobs.launches.OneOffParents()...)
	slices.Sort(parents)
	for _, parent := range slices.Compact(parents) {
		for _, name := range s.expiredChildren(parent) {
			if *left > 0 && s.removable(name) {
				r.Jobs = append(r.Jobs, name)
				*left--
			}
		}
	}
}

// purgeJob purges a stopped job that has no allocations left. It keeps the job's row, which contains the next version
// number.
func (s *state) purgeJob(name string) {
	j := s.jobs.get(name)
	if current := j.current(); current == nil || !current.Stopped {
		return
	}
	empty := true
	s.eachOfJob(j.handle, func(allocation) bool { empty = false; return false })
	if !empty {
		return
	}
	s.deleteJob(j)
}

// deleteJob deletes the job's versions and all associated data. The job must have no allocations.
func (s *state) deleteJob(j *job) {
	for _, id := range s.evaluationsOf(j.handle) {
		s.deleteEvaluation(id)
	}
	s.pruneDeployments(j.name, 0)
	s.noteDeletedResult(j.current())
	s.notePurge(j.current())
	s.wakeSharers(j.name)
	purged := &job{name: j.name, handle: j.handle, next: j.next}
	s.dropCompleted(purged)
	s.timeline.Delete(j.name)
	s.emit(model.Event{Type: model.EventPurged, Job: j.name, By: s.by})
	s.jobs.counters.Delete(counters{job: j.handle})
	s.putJob(purged)
	for _, table := range []Table{TableJobs, TableJobAllocations, TableJobEvaluations} {
		s.deleted[table] = s.index
	}
}
