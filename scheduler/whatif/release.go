package whatif

import (
	"slices"

	"cube/api"
	"cube/api/reason"
	"cube/internal/model"
	"cube/scheduler"
)

// releaseNext lets a release step succeed whose dependencies are in place. If no step is left, it ends the holds. It
// reports whether anything has changed. plan is the latest one, which has changed nothing.
func (u *rollingUpdate) releaseNext(plan *model.Plan, o scheduler.Options) bool {
	for _, p := range plan.Jobs {
		job := u.Job(p.Job)
		incomplete := func(task string) bool {
			unplaced := func(e api.Explanation) bool { return e.Task == task && e.Placed < e.Wanted }
			return job.AwaitsRelease(task) || slices.ContainsFunc(p.Explanations, unplaced)
		}
		for _, task := range job.Unreleased {
			if !slices.ContainsFunc(job.WithDependencies(task)[1:], incomplete) {
				u.runRelease(job, job.Task(task), o)
				return true
			}
		}
	}
	if u.awaitsRelease() {
		return false
	}
	changed := false
	for _, name := range u.names {
		if job := *u.Job(name); job.AwaitsAnyRelease() {
			job.Holds, job.KeptCounts = nil, nil
			u.jobs[name] = &job
			changed = true
		}
	}
	return changed
}

func (u *rollingUpdate) awaitsRelease() bool {
	return slices.ContainsFunc(u.names, func(name string) bool { return len(u.Job(name).Unreleased) > 0 })
}

func (u *rollingUpdate) runRelease(job *api.Job, t *api.Task, o scheduler.Options) {
	if len(t.Release.Volumes) == 0 {
		u.checkRoomForRelease(job, t, o)
	}
	for _, i := range u.instances[job.Name] {
		if i.Wanted() && t.ReleaseStops(u.JobVersion(job.Name, i.Version).Task(i.Task).ForSlot(i.Slot)) {
			i.Desired = api.DesiredStop
		}
	}
	u.jobs[job.Name] = job.Released(t)
}

// checkRoomForRelease sets blockedRelease if t's step needs the room of instances that only stop after it.
func (u *rollingUpdate) checkRoomForRelease(job *api.Job, t *api.Task, o scheduler.Options) {
	surplus := slices.DeleteFunc(slices.Clone(u.instances[job.Name]), func(i *instance) bool {
		task := job.Task(i.Task)
		return !i.Wanted() || task == nil || int(i.Slot) < task.Count
	})
	if len(surplus) == 0 {
		return
	}
	blocked := u.explainRelease(job, t, o)
	if blocked == nil {
		return
	}
	for _, i := range surplus {
		i.Desired = api.DesiredStop
	}
	u.startAndStop(job.Name)
	if u.explainRelease(job, t, o) == nil {
		holder := job.Task(surplus[0].Task)
		u.blockedRelease = &api.Deadlock{Job: job.Name, Holder: holder.Name, Blocked: *blocked, Release: true,
			Count: holder.Count}
	}
}

// explainRelease returns why there is no room for t's release step, or nil if there is.
func (u *rollingUpdate) explainRelease(job *api.Job, t *api.Task, o scheduler.Options) *api.Explanation {
	step := job.ReleaseJob(t)
	step.Name = job.Name + "/release" // No real job has this name.
	step.SubmittedAt = u.now
	// The volumes only matter because they decide the node.
	task := step.Tasks[0]
	task.SharedMounts = nil
	task.Volumes = slices.DeleteFunc(task.Volumes, func(v api.VolumeRequest) bool {
		return new(u.OwnVolume(v.Source)).Home() == nil
	})
	for i := range task.Volumes {
		task.Volumes[i].Access = api.AccessMultiReader
	}
	u.jobs[step.Name] = step
	defer delete(u.jobs, step.Name)
	if p := scheduler.Schedule(u.future, u.evaluations([]string{step.Name}), o).Jobs[0]; len(p.Explanations) > 0 {
		return &p.Explanations[0]
	}
	return nil
}

// finishBatchWork ends the instances of other jobs that free their room by themselves.
func (u *rollingUpdate) finishBatchWork() {
	for row := range u.State.Rows() {
		if j := u.State.Job(row.Job); row.Live() && j != nil && j.Type.Completes() && u.byID[row.ID] == nil {
			u.end(row, api.PhaseComplete)
		}
	}
}

// deadlock returns what the update ends up waiting for, if only the update itself would free that. The caller must know
// that the final state fits.
func (u *rollingUpdate) deadlock() *api.Deadlock {
	if u.blockedRelease != nil || u.final == nil {
		return u.blockedRelease
	}
	for _, p := range u.final.Jobs {
		for _, e := range p.Explanations {
			if !e.NoNodeFits() && !e.OverQuota() {
				continue
			}
			if holder := u.holderOf(u.Job(p.Job), &e); holder != "" {
				return &api.Deadlock{Job: p.Job, Holder: holder, Blocked: e}
			}
		}
	}
	return nil
}

// holderOf returns a task whose old instances have what an unplaced task needs, and can't stop before it runs. It
// returns "" if there is none.
func (u *rollingUpdate) holderOf(job *api.Job, e *api.Explanation) (holder string) {
	inUse := func(f api.FilterCount) bool { return f.Kind == api.FilterFreeVolume }
	needsVolume := slices.ContainsFunc(e.Filters, inUse)
	for _, i := range u.instances[job.Name] {
		if !i.Wanted() || i.Version == job.Version {
			continue
		}
		old := u.JobVersion(job.Name, i.Version).Task(i.Task).ForSlot(i.Slot)
		if needsVolume && slices.ContainsFunc(job.Task(e.Task).Mounts(), old.Excludes) {
			return i.Task
		}
		if holder == "" && waitsFor(job, i.Task, e.Task) {
			holder = i.Task
		}
	}
	if reason.Has(e.Note, reason.NoRoomForBoth, reason.NoQuotaForBoth) {
		return "" // The task file asks for more room than the final state needs.
	}
	return holder
}

// waitsFor reports whether the old instances of a task stay until another task is ready. The first may be removed.
func waitsFor(job *api.Job, task, other string) bool {
	neededBy := func(name string) bool { return slices.Contains(job.WithDependencies(name)[1:], other) }
	held := job.Task(task) == nil || job.WaitsForRelease(task)
	if held && slices.ContainsFunc(job.Unreleased, neededBy) {
		return true
	}
	return job.Task(task) != nil && neededBy(task)
}
