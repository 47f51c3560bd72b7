package fsm

import (
	"slices"

	"cube/api"
)

// updateStatus returns the status of a job whose update has not finished, or "" for any other job.
func (s *Snapshot) updateStatus(j *api.Job, t *counters) string {
	outdated := t.wanted > t.current
	if j.Stopped || j.Type.Completes() || !outdated && t.counts[api.PhaseRunning] == 0 {
		return ""
	}
	d, e := s.Deployment(j.Name), s.evaluations.get(t.open)
	switch {
	case d == nil:
		// System jobs have no deployment. Outdated instances don't imply an update either, because instances on
		// ineligible nodes are never updated. Check the evaluation instead.
		if e == nil || !api.HasReason(e.Message, api.ReasonUpdating) {
			return ""
		}
	case d.Status == api.DeploymentFailed && outdated:
		return api.JobUpdateFailed
	case !d.Status.Active() || d.Before == 0:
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
