package fsm

import (
	"errors"
	"maps"
	"slices"

	"cube/api"
)

// lastStable returns the position of the latest stable version whose content differs from the current version, or -1.
func (j *job) lastStable() int {
	return slices.IndexFunc(j.versions, func(v version) bool {
		return j.current().CanRevertTo(v.job)
	})
}

// revertsOnFailure reports whether a failed deployment of the current version should be reverted. A deployment caused
// by a secret change is reverted even without auto_revert, because the user who set the secret may know nothing about
// the job.
func (j *job) revertsOnFailure() bool {
	if slices.ContainsFunc(j.current().Tasks, func(t *api.Task) bool { return t.Update.AutoRevert }) {
		return true
	}
	pos := slices.IndexFunc(j.versions, func(v version) bool { return v.job.Stable })
	return pos >= 0 && pos == j.lastStable() && api.SameExceptSecrets(j.current(), j.versions[pos].job)
}

// revertFailed resubmits the last stable version after a failed deployment, subject to revertsOnFailure. A failed
// revert is never itself reverted, since the job could otherwise alternate between two versions forever.
func (s *state) revertFailed(d *api.Deployment) {
	row := s.jobs.get(d.Job)
	current := row.current()
	if current.Stopped || current.Version != d.Version || !row.revertsOnFailure() {
		return
	}
	if d.Automatic {
		d.Reason = api.JoinReasons(d.Reason, api.NewReason(api.ReasonRevertedOnce))
		return
	}
	if current.IsRestart() {
		d.Reason = api.JoinReasons(d.Reason, api.NewReason(api.ReasonSameAsBefore))
		return
	}
	pos := row.lastStable()
	if pos < 0 {
		d.Reason = api.JoinReasons(d.Reason, api.NewReason(api.ReasonNoStableVersion))
		return
	}
	spec := *row.versions[pos].job
	if slices.Contains(current.NoRevertTo, spec.Version) {
		d.Reason = api.JoinReasons(d.Reason, api.NewReason(api.ReasonRevertForbidden))
		return
	}
	var refusal *api.RouteError
	if errors.As(s.CheckRoutes(&spec), &refusal) {
		d.Reason = api.JoinReasons(d.Reason, api.NewReason(api.ReasonRevertRouteLost, refusal.Claim.Name))
		return
	}
	s.noteRolledBackSecrets(current, &spec)
	d.Status, d.RevertedTo = api.DeploymentReverted, row.next
	spec.SubmittedBy, spec.Origin = d.By, api.NewReason(api.ReasonRolledBack, spec.Version, d.Version, d.Reason)
	// Store the deployment first. If it were still active, registering the new version would cancel it.
	s.putDeployment(d)
	s.registerJob(&spec, registration{cause: api.CauseRevert, who: d.By, automatic: true})
}

// noteRolledBackSecrets updates Secret.RolledBack if new secret values are the only possible cause of the deployment's
// failure.
func (s *state) noteRolledBackSecrets(failed, stable *api.Job) {
	tried, working := failed.SecretVersions(), stable.SecretVersions()
	if len(tried) == 0 || !api.SameExceptSecrets(failed, stable) {
		return
	}
	for _, name := range slices.Sorted(maps.Keys(tried)) {
		c, err := s.Secret(name)
		if err != nil || tried[name] != c.Last || working[name] == c.Last ||
			slices.Contains(c.RolledBack, failed.Name) {
			continue
		}
		next := *c
		next.RolledBack = append(slices.Clone(c.RolledBack), failed.Name)
		s.putSecret(&next)
	}
}
