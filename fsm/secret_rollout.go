package fsm

import (
	"maps"
	"slices"

	"cube/api"
)

// noteRolledBackSecrets updates Secret.RolledBack if new secrets are the only possible cause of a failed deployment.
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

// rolloutHalted reports whether the current deployment is paused, or failed while rolling out changes other than
// secrets. In either case, a new version would resume the rollout. A job's first deployment may be retried, since it
// has no working instances to lose.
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

// rotated returns a copy of j that uses the secret's current version, or nil if j should stay as it is. A new version
// would start a stopped job and run a batch job a second time.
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
