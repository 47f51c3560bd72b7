package jobs

import (
	"slices"

	"cube/agent/server/core/view"
	"cube/api"
	"cube/api/logmerge"
	"cube/api/reason"
	"cube/api/wording"
	"cube/fsm"
	"cube/internal/model"
)

// failedUpdate returns the update of a job that did not go live, or nil. status is the job's api.JobSummary.Status.
func failedUpdate(p *api.Permissions, s *fsm.Snapshot, j *api.Job, status string) *api.FailedUpdate {
	if j.Stopped {
		return nil
	}
	if d := s.Deployment(j.Name); d != nil && d.Status == api.DeploymentFailed && d.Before != 0 {
		if status == api.JobRunning || status == api.JobComplete { // Its instances have become healthy after all.
			return nil
		}
		u := wording.FailedUpdate(d.Version, 0, d.ModifiedAt, d.Reason)
		u.Output = failureOutput(s, j.Name, d.Version, d.Reason)
		return u
	}
	to, failed, why, rolledBack := reason.RolledBack.Parse(j.Origin)
	if !rolledBack {
		return nil
	}
	u := wording.FailedUpdate(failed, to, j.SubmittedAt, why)
	other, followed := reason.RunFailed.Parse(why)
	if !followed {
		u.Output = failureOutput(s, j.Name, failed, why)
		return u
	}
	for _, d := range s.Deployments().OfJob(other) {
		if d.ModifyIndex == j.SubmitIndex && p.Sees(other) { // One log entry rolls back the whole run.
			u.Output = failureOutput(s, other, d.Version, d.Reason)
		}
	}
	return u
}

// failureOutput finds the logs that show why a version has failed. It returns nil if there are none.
func failureOutput(s *fsm.Snapshot, job string, version uint64, why api.Reason) *api.InstanceOutput {
	a, ok := view.Allocation(s, culprit(s, job, version, why))
	if !ok || !logmerge.MayHaveLogs(a, a.Part) {
		return nil
	}
	return &api.InstanceOutput{Job: a.Job, Allocation: a.ID, Part: a.Part}
}

// culprit returns the failed release step of a version, or else its most suspect instance. It is 0 if there is none.
func culprit(s *fsm.Snapshot, job string, version uint64, why api.Reason) (id api.ID) {
	for _, run := range s.OneOffs(job) {
		if !run.Job.IsConsole() && run.Job.OneOff.Version == version && run.Status == api.OneOffFailed {
			return run.Allocation
		}
	}
	blamed := arguments(why)
	highest := 0
	for row := range s.JobAllRows(job) {
		if row.Version != version {
			continue
		}
		if n := suspicion(&row, blamed); n > highest || (n == highest && row.ID > id) {
			highest, id = n, row.ID
		}
	}
	return id
}

// suspicion ranks an instance of a failed version. Even one without a fault of its own may have logged failed requests.
func suspicion(row *model.AllocationRow, blamed []string) (n int) {
	if slices.Contains(blamed, api.InstanceName(row.Job, row.Task, row.Slot)) {
		n += 2
	}
	if row.Phase == api.PhaseFailed || row.Restarts > 0 {
		n++
	}
	return n
}

// arguments returns the arguments of a reason, and those of the reasons in it.
func arguments(r api.Reason) (all []string) {
	for _, part := range reason.Parts(r) {
		for _, arg := range part.Args {
			if inner, ok := reason.As(arg); ok {
				all = append(all, arguments(inner)...)
			} else {
				all = append(all, arg)
			}
		}
	}
	return all
}
