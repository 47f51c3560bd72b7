package fsm

import (
	"slices"

	"cube/api"
	"cube/api/reason"
	"cube/internal/model"
)

// Summary returns the named job's summary, as shown in the job list. The Name field is empty if the job does not exist.
func (s *Snapshot) Summary(name string) api.JobSummary {
	row := s.jobs.get(name)
	j := row.current()
	if j == nil {
		return api.JobSummary{}
	}
	t := s.counters(row.handle)
	sum := api.JobSummary{Name: j.Name, Type: j.Type, Priority: j.Priority, Version: j.Version, Stopped: j.Stopped,
		Healthy: int(t.healthy), SubmittedAt: j.SubmittedAt, CreateIndex: j.CreateIndex, ModifyIndex: j.ModifyIndex}
	sum.Parent = j.Parent
	sum.Maintenance = s.Maintenance(name)
	sum.Unhealthy = int(t.unhealthy)
	sum.Answering = int(t.answering)
	sum.Failing = int(t.failing)
	sum.OneOff = j.OneOff != nil
	sum.Standby = j.StandbyRun() != nil
	sum.Desired = s.desired(j, &t)
	sum.Counts = api.PhaseCounts{
		Queued:  max(0, sum.Desired-int(t.occupied)),
		Pending: int(t.counts[api.PhasePending]), Preparing: int(t.counts[api.PhasePreparing]),
		Running: int(t.counts[api.PhaseRunning]), Complete: int(t.counts[api.PhaseComplete]),
		Failed: int(t.counts[api.PhaseFailed]), Lost: int(t.counts[api.PhaseLost]),
		Unknown: int(t.counts[countUnknown]),
	}
	sum.RouteFailures = row.failures
	sum.Status = withRouteFailures(s.jobStatus(j, &t, &sum), row.failures)
	if sum.OneOff && !j.Stopped && s.oneOffRun(row).Status == api.OneOffFailed {
		sum.Status = api.JobFailed // It is not replaced if it gets lost.
	}
	return sum
}

// jobStatus decides a job's health. It reads counters instead of allocations, because job lists call it for every job.
func (s *Snapshot) jobStatus(j *api.Job, t *counters, sum *api.JobSummary) string {
	status := sum.DeriveStatus(j, int(t.live), s.evaluations.get(t.open))
	update := s.updateStatus(j, t, sum.Desired)
	broken := status == api.JobUnhealthy || status == api.JobDegraded
	looksFine := update == api.JobUpdating || update == api.JobUpdatePaused
	failing := status == api.JobUnhealthy || sum.Failing > 0
	runsOnEveryNode := j.Type.EveryNode() && !j.Stopped && !j.Launches()
	switch {
	case j.Type != api.JobService && s.ReleaseWait(j).Failed:
		// Services are left out, because their deployment reports the failed release step.
		return api.JobUpdateFailed
	case status == api.JobWaiting && s.scheduleBlocked(j):
		return api.JobBlocked
	case status == api.JobWaiting && j.Periodic != nil && s.lastRunFailed(j):
		return api.JobLastRunFailed
	case sum.Counts.Failed > 0, looksFine && failing:
		return status // An update must not hide these.
	case update != "":
		return update
	case s.hasFailedToStart(j, status):
		return api.JobUpdateFailed
	case !broken && runsOnEveryNode && s.nodesUndecided(t, sum.Desired):
		return api.JobPending
	}
	return status
}

// hasFailedToStart reports whether a job only looks as if it were on its way: its deployment has failed, and had no
// earlier version to replace.
func (s *Snapshot) hasFailedToStart(j *api.Job, status string) bool {
	if status != api.JobPending && status != api.JobStarting {
		return false
	}
	d := s.Deployment(j.Name)
	return d != nil && d.Status == api.DeploymentFailed && d.Before == 0
}

// scheduleBlocked reports whether a periodic job's runs keep being skipped. It is false once the run that blocked them
// has ended.
func (s *Snapshot) scheduleBlocked(j *api.Job) bool {
	if j.Launched == nil || !j.Launched.Blocked {
		return false
	}
	if reason.Has(j.Launched.Note, reason.RunNotPlaced) {
		return s.unplacedRun(j.Name) != ""
	}
	run := j.Launched.Blocker()
	if run == "" {
		return true
	}
	return !j.Periodic.AllowsOverlap() && s.isJob(run) && !s.finished(run)
}

// lastRunFailed reports whether the latest of a periodic job's runs that came to a result has failed.
func (s *Snapshot) lastRunFailed(j *api.Job) (failed bool) {
	left := 3 // Runs may pile up, and the cost must not grow with them.
	s.Launches().Each(j.Name, func(run string) bool {
		status := s.Summary(run).Status
		failed = status == api.JobFailed
		left--
		hasResult := failed || status == api.JobComplete
		return !hasResult && left > 0
	})
	return failed
}

// desired returns how many instances a job should have. For a system job, this is the number of existing instances plus
// the number of failed placements in the last evaluation.
func (t *tables) desired(j *api.Job, sum *counters) (n int) {
	if j.Stopped || j.Launches() {
		return 0
	}
	if !j.Type.EveryNode() {
		for _, task := range j.Tasks {
			n += j.CountOf(task)
		}
		return n
	}
	n = int(sum.occupied)
	if e := t.evaluations.get(sum.open); e != nil {
		for i := range e.Explanations {
			n += e.Explanations[i].Wanted - e.Explanations[i].Placed
		}
	}
	return n
}

// nodesUndecided reports whether a system job has no target nodes yet, either because its evaluation is pending or
// because no node matches.
func (t *tables) nodesUndecided(sum *counters, desired int) bool {
	e := t.evaluations.get(sum.open)
	pending := e != nil && e.Status == api.EvalPending
	return desired == 0 || pending
}

// updateStatus returns the status of a job whose update has not finished, or "" for any other job.
func (s *Snapshot) updateStatus(j *api.Job, t *counters, desired int) string {
	outdated := t.wanted > t.current
	if j.Stopped || j.Type.Completes() {
		return ""
	}
	d, e := s.Deployment(j.Name), s.evaluations.get(t.open)
	switch {
	case d == nil:
		// System jobs have no deployment. Outdated instances don't imply an update either, because instances on
		// ineligible nodes are never updated. Check the evaluation instead.
		updating := e != nil && reason.Has(e.Message, reason.Updating)
		if !updating && !s.startsUpdatedInstance(j, t) {
			return ""
		}
	case d.Status == api.DeploymentFailed && leftUnfinished(d, t, desired):
		return api.JobUpdateFailed
	case !d.Status.Active() || d.Before == 0:
		return ""
	case !outdated && t.counts[api.PhaseRunning] == 0:
		return ""
	case d.Status == api.DeploymentPaused:
		return api.JobUpdatePaused
	}
	// The update is not stuck while instances are starting or stopping, since resources may still be freed.
	idle := t.live == t.wanted && t.current == t.currentHealthy
	if idle && e != nil && slices.ContainsFunc(e.Explanations, api.Explanation.NoNodeFits) {
		return api.JobUpdateStuck
	}
	return api.JobUpdating
}

// leftUnfinished reports whether a failed deployment still matters. It doesn't if all its instances have since become
// healthy.
func leftUnfinished(d *model.Deployment, t *counters, desired int) bool {
	outdated := t.wanted > t.current
	tooFewWork := d.Before != 0 && int(t.currentHealthy+t.counts[api.PhaseComplete]) < desired
	return outdated || tooFewWork || reason.Has(d.Reason, reason.MoreErrors)
}

// startsUpdatedInstance reports whether a system job is starting an instance to replace an outdated one. This cannot be
// determined from the evaluation, which completes as soon as the last instance has been placed.
func (s *Snapshot) startsUpdatedInstance(j *api.Job, t *counters) (found bool) {
	if !j.Type.EveryNode() || j.Version == 1 {
		return false
	}
	if t.counts[api.PhasePending]+t.counts[api.PhasePreparing] == 0 {
		return false
	}
	var previous allocation
	s.eachOfJob(t.job, func(a allocation) bool {
		starting := a.wanted() && a.phase != api.PhaseRunning && a.restarts == 0
		followsOlderVersion := previous.task == a.task && previous.slot == a.slot && previous.version < a.version
		if starting && followsOlderVersion {
			old := s.JobVersion(j.Name, uint64(previous.version))
			found = old != nil && !old.Stopped
		}
		previous = a
		return !found
	})
	return found
}
