package fsm

import (
	"slices"

	"cube/api"
)

// rotated returns a copy of j that uses the secret's current version, or nil if j should not be updated. Stopped jobs
// and batch jobs are skipped, because a new version would run them again.
func rotated(j *api.Job, c *Secret) *api.Job {
	versions := j.SecretVersions()
	if v, uses := versions[c.Name]; !uses || v == c.Last || j.Stopped || j.Type.Completes() && !j.Launches() {
		return nil
	}
	versions[c.Name] = c.Last
	spec := *j.WithSecretVersions(versions)
	spec.Origin = api.NewReason(api.ReasonSecretChanged, c.Name, c.Last)
	return &spec
}

// rolloutHalted reports whether the current deployment is paused, or whether it failed while rolling out changes other
// than secrets. In either case, a new version would resume the rollout. A job's first deployment may be retried, since
// it has no working instances to lose.
func (s *state) rolloutHalted(j *job) bool {
	d := s.deployments.Newest(j.name)
	if d == nil || d.Version != j.current().Version {
		return false
	}
	if d.Status != api.DeploymentFailed {
		return d.Status == api.DeploymentPaused
	}
	before := j.version(d.Before)
	if pos := slices.IndexFunc(j.versions, func(v version) bool { return v.job.Stable }); pos >= 0 {
		before = &j.versions[pos]
	}
	return before != nil && !api.SameExceptSecrets(j.current(), before.job)
}
