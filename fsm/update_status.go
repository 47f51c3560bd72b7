package fsm

import (
	"slices"

	"cube/api"
)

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
		if (e == nil || !api.HasReason(e.Message, api.ReasonUpdating)) && !s.startsUpdatedInstance(j, t) {
			return ""
		}
	case d.Status == api.DeploymentFailed && (outdated || d.Before != 0 && int(t.currentHealthy) < desired):
		return api.JobUpdateFailed
	case !d.Status.Active() || d.Before == 0 || !outdated && t.counts[api.PhaseRunning] == 0:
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

// startsUpdatedInstance reports whether a system job is starting an instance to replace an outdated one. This cannot be
// determined from the evaluation, which completes as soon as the last instance has been placed.
func (s *Snapshot) startsUpdatedInstance(j *api.Job, t *counters) (found bool) {
	if !j.Type.EveryNode() || j.Version == 1 || t.counts[api.PhasePending]+t.counts[api.PhasePreparing] == 0 {
		return false
	}
	var previous allocation
	s.eachOfJob(t.job, func(a allocation) bool {
		starting := a.wanted() && a.phase != api.PhaseRunning && a.restarts == 0
		if starting && previous.task == a.task && previous.slot == a.slot && previous.version < a.version {
			old := s.JobVersion(j.Name, uint64(previous.version))
			found = old != nil && !old.Stopped
		}
		previous = a
		return !found
	})
	return found
}
