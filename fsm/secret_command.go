package fsm

import (
	"bytes"
	"slices"

	"cube/api"
)

// SetSecret stores a value and creates a new version of each job that needs to roll it out. The first element of
// Result.Registered describes the secret, and the others describe the jobs. Changed is false for skipped jobs.
type SetSecret struct {
	Name string
	// Sealed must be encrypted deterministically, so that unchanged values and retried requests can be recognized.
	Sealed []byte
}

// RevertSecret is like SetSecret, but copies the value of an earlier version.
type RevertSecret struct {
	Name string
	api.SecretRevert
}

// DeleteSecret deletes all versions of a secret that no job needs.
type DeleteSecret struct{ Name string }

func (*SetSecret) kind() Kind    { return kindSetSecret }
func (*RevertSecret) kind() Kind { return kindRevertSecret }
func (*DeleteSecret) kind() Kind { return kindDeleteSecret }

func (s *state) setSecret(name string, v SecretVersion) Result {
	c, ok := s.secrets.Get(&Secret{Name: name})
	if !ok {
		c = &Secret{Name: name}
	}
	users, pinned := s.secretUsers(name)
	changed := len(c.Versions) == 0 || !bytes.Equal(c.Versions[0].Sealed, v.Sealed)
	if changed {
		v.Version = c.Last + 1
		v.SetAt = s.time()
		kept := []SecretVersion{v}
		for _, old := range c.Versions {
			if len(kept) < keptVersions || pinned[old.Version] {
				kept = append(kept, old)
			}
		}
		c = &Secret{Name: name, Last: v.Version, Versions: kept}
		s.putSecret(c)
	} else if len(c.RolledBack) > 0 {
		s.putSecret(&Secret{Name: name, Last: c.Last, Versions: c.Versions})
	}
	r := s.done()
	r.Registered = []RegisteredJob{{Name: name, Version: c.Last, Changed: changed}}
	// Do this even if the value is unchanged, so that setting the secret again retries a rollout that was reverted.
	for _, row := range users {
		switch spec := rotated(row.current(), c); {
		case spec == nil:
		case s.rolloutHalted(row):
			r.Registered = append(r.Registered, RegisteredJob{Name: row.name, Version: row.current().Version})
		default:
			spec.SubmittedBy = v.SetBy
			r.Registered = append(r.Registered, s.registerJob(spec, registration{cause: api.CauseSecret, who: v.SetBy}))
		}
	}
	return r
}

// secretUsers returns the jobs that use a secret in any retained version, and the versions of the secret that they use.
// It scans the jobs, because secrets change rarely and an index would have to be updated on every submission.
func (s *state) secretUsers(name string) (users []*job, pinned map[uint64]bool) {
	pinned = map[uint64]bool{}
	namespace := api.NamespaceOf(name)
	s.jobs.rows.Scan(func(j *job) bool {
		if api.NamespaceOf(j.name) != namespace {
			return true
		}
		uses := false
		for _, v := range j.versions {
			if number, ok := v.job.SecretVersions()[name]; ok {
				pinned[number] = true
				uses = true
			}
		}
		if uses {
			users = append(users, j)
		}
		return true
	})
	return users, pinned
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

// RevertTarget returns the version whose value a revert would copy.
func (c *Secret) RevertTarget(r api.SecretRevert) (*SecretVersion, error) {
	if r.To != 0 {
		return c.Version(r.To)
	}
	if len(c.Versions) < 2 {
		return nil, api.Errorf(api.CodeNotFound, "secret %q has no earlier version to revert to", c.Name)
	}
	return &c.Versions[1], nil
}

func (s *state) revertSecret(b *RevertSecret, who string) Result {
	c, err := s.Secret(b.Name)
	if err != nil {
		return refused(s.index, err)
	}
	to, err := c.RevertTarget(b.SecretRevert)
	if err != nil {
		return refused(s.index, err)
	}
	return s.setSecret(b.Name, SecretVersion{Sealed: to.Sealed, SetBy: who, CopyOf: to.Version})
}

func (s *state) deleteSecret(b *DeleteSecret) Result {
	c, err := s.Secret(b.Name)
	if err != nil {
		return refused(s.index, err)
	}
	var names []string
	users, _ := s.secretUsers(b.Name)
	for _, j := range users {
		if s.needsSecret(j, b.Name) {
			names = append(names, j.name)
		}
	}
	if len(names) > 0 {
		return refused(s.index, api.Errorf(api.CodeConflict,
			"secret %q is in use by %s. Stop or update the jobs that use it first", b.Name, api.FirstOf(names, 5)))
	}
	s.putSecret(&Secret{Name: c.Name, Last: c.Last})
	return s.done()
}

// needsSecret reports whether the job might start an instance that uses the secret without being submitted again.
func (s *state) needsSecret(j *job, name string) bool {
	current := j.current()
	done := current.Stopped || current.Type == api.JobBatch && !current.Launches() && s.finished(j.name)
	active := map[uint64]bool{current.Version: !done}
	if d, pos := s.deployments.Newest(j.name), j.lastStable(); d != nil && d.Status.Active() && pos >= 0 {
		active[j.versions[pos].job.Version] = true // the deployment may revert to this version
	}
	s.eachOfJob(j.handle, func(a allocation) bool {
		if a.live() {
			active[uint64(a.version)] = true
		}
		return true
	})
	for _, v := range j.versions {
		if _, uses := v.job.SecretVersions()[name]; uses && active[v.job.Version] {
			return true
		}
	}
	return false
}
