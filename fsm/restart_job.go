package fsm

import (
	"slices"

	"cube/api"
	"cube/api/brief"
	"cube/api/reason"
	"cube/fsm/launch"
	"cube/internal/model"
)

// RestartJob replaces a job's instances by deploying a new version with identical content.
type RestartJob struct {
	Name string
	api.RestartRequest
}

// apply resubmits the current version. If the whole of a completed batch job is restarted, the job runs again.
func (b *RestartJob) apply(s *state, who string) Result {
	row := s.jobs.get(b.Name)
	old := row.current()
	if old == nil {
		return refused(s.index, noJob(b.Name))
	}
	if err := s.checkIndex(b.CheckIndex, old); err != nil {
		return refused(s.index, err)
	}
	if err := s.checkRunnable(old); err != nil {
		return refused(s.index, err)
	}
	slots, err := old.CheckRestart(b.RestartRequest)
	if err != nil {
		return refused(s.index, err)
	}
	if err := checkRestartAfter(s.deployments.Newest(row.name)); err != nil {
		return refused(s.index, err)
	}
	if err := s.checkRestartOverlap(old); err != nil {
		return refused(s.index, err)
	}
	completed, err := s.checkRestartSelection(row, b.Task, slots)
	if err != nil {
		return refused(s.index, err)
	}
	oneOfSeveralTasks := b.Task != "" && len(old.Tasks) > 1
	partial := len(slots) > 0 || oneOfSeveralTasks
	if completed && partial {
		return refused(s.index, api.Errorf(api.CodeConflict, "the selected instances of job %.80q have completed. Once the whole job is complete, 'cube task restart %s' runs it again", row.name, row.name))
	}
	if err := s.checkStoredCopy(row.name, row.versions[0].bytes); err != nil {
		return refused(s.index, err)
	}
	spec := *old
	spec.Restarted, spec.Origin = old.Restart(b.Task, slots, row.next)
	spec.SubmittedBy = who
	r := s.done()
	how := registration{cause: api.CauseRestart, who: who, restart: true, rerun: completed}
	r.Registered = []RegisteredJob{s.registerJob(&spec, how)}
	return r
}

// checkRestartAfter returns an error if a restart would overrule the job's latest deployment, which may be nil.
func checkRestartAfter(d *model.Deployment) error {
	if d == nil {
		return nil
	}
	switch {
	case d.Status.Active():
		return api.Errorf(api.CodeConflict,
			"version %d of job %.80q is being deployed, so its instances are already being replaced. Wait for the deployment to finish, or mark it as failed", d.Version, d.Job)
	case d.Status == api.DeploymentFailed && reason.Has(d.Reason, reason.MoreErrors):
		return api.Errorf(api.CodeConflict,
			"version %d of job %.80q failed too many requests, and a restart would roll it out. Go back with 'cube task revert %[2]s', or try it again with 'cube deployment resume %[2]s'", d.Version, d.Job)
	}
	return nil
}

// checkRestartOverlap refuses to repeat a run of a periodic job beside another, unless the job allows that.
func (t *tables) checkRestartOverlap(run *api.Job) error {
	parent := t.currentJob(run.Parent)
	if parent == nil || parent.Periodic == nil || parent.Periodic.AllowsOverlap() {
		return nil
	}
	if other := t.jobs.launches.First(parent.Name, launch.Active); other != "" && other != run.Name {
		return api.Errorf(api.CodeConflict, "runs of job %.80q must not overlap, and %s has not finished. Wait for it, or stop it", parent.Name, other)
	}
	return nil
}

// checkRestartSelection returns an error if the job cannot be restarted now, and reports whether all selected instances
// have completed. If task is empty, all tasks are selected. If slots is empty, all slots are selected.
func (s *state) checkRestartSelection(row *job, task string, slots []int) (completed bool, err error) {
	v := &row.versions[0]
	if len(v.job.Unreleased) > 0 {
		return false, api.Errorf(api.CodeConflict, "the release step of job %.80q has not succeeded, so version %d cannot start. Run the task file again, or run 'cube task revert %[1]s' first", row.name, v.job.Version)
	}
	if v.job.AwaitsAnyRelease() {
		return false, errAwaitsRelease(v.job)
	}
	if !v.job.Type.Completes() && !v.job.Type.EveryNode() {
		return false, nil
	}
	anyIncomplete := false
	for i, t := range v.job.Tasks {
		if task != "" && t.Name != task {
			continue
		}
		existing := s.placedSlots(row, i)
		for _, slot := range slots {
			if _, found := slices.BinarySearch(existing, slot); !found {
				return false, api.Errorf(api.CodeNotFound, "instance %s not found",
					api.InstanceName(row.name, t.Name, uint32(slot)))
			}
		}
		if len(slots) > 0 {
			existing = slots
		}
		incomplete := func(slot int) bool { return !s.completed(row, v.job.Version, v.handles[i], uint32(slot)) }
		anyIncomplete = anyIncomplete || slices.ContainsFunc(existing, incomplete)
	}
	return !anyIncomplete && v.job.Type.Completes(), nil
}

// placedSlots returns the given task's slots in sorted order. For system jobs, only slots that have allocations are
// included.
func (s *state) placedSlots(row *job, task int) (slots []int) {
	v := &row.versions[0]
	if !v.job.Type.EveryNode() {
		for slot := range v.job.Tasks[task].Count {
			slots = append(slots, slot)
		}
		return slots
	}
	s.eachOfJob(row.handle, func(a allocation) bool {
		if a.task == v.handles[task] {
			slots = append(slots, int(a.slot))
		}
		return true
	})
	return slots
}

// pendingRestarts returns the job's earlier restarts that still have instances to replace, or nil if there are none.
func (s *state) pendingRestarts(j *job) *api.Restarted {
	current := j.current()
	if current == nil || current.Restarted == nil {
		return nil
	}
	return current.Restarted.Pending(func(r api.Renewal) (needed bool) {
		s.eachOfJob(j.handle, func(a allocation) bool {
			needed = a.wanted() && r.Covers(s.names[a.task], a.slot, uint64(a.version))
			return !needed
		})
		return needed
	})
}

// addRenewals selects the instances that a new version starts again although their task has not changed.
func (s *state) addRenewals(row *job, next *api.Job, r registration) {
	old := row.current()
	if !r.restart {
		next.Restarted = s.pendingRestarts(row)
	}
	next.Restarted = next.Restarted.With(model.DependentRestarts(old, next)...)
	if reruns := s.reruns(old, next, r.cause); len(reruns) > 0 {
		next.Restarted = next.Restarted.With(reruns...)
		// Mark an otherwise unchanged version as a restart. It then pushes no version out of the history, and a revert
		// skips it. But the traffic of a restart isn't judged, so do this only after a stable version or another
		// restart.
		stableOrRestart := old.Stable || old.IsRestart()
		if stableOrRestart && api.SpecEqual(old, next) {
			var tasks []string
			for _, r := range reruns {
				tasks = append(tasks, r.Task)
			}
			next.Restarted.Of = old.SubmittedVersion()
			next.Origin = reason.RestartOf.New(next.Restarted.Of, brief.List(tasks, 3))
		}
	}
}

// reruns is model.Reruns for a submission. A revert or a new secret leaves completed instances alone.
func (t *tables) reruns(old, next *api.Job, cause string) []api.Renewal {
	if cause != api.CauseRegister {
		return nil
	}
	return model.Reruns(old, next, t.deployments.Newest(next.Name), t.Completed)
}
