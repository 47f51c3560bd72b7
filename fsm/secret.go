package fsm

import (
	"bytes"
	"cmp"
	"iter"
	"maps"
	"slices"
	"time"

	"cube/api"
	"cube/api/brief"
	"cube/api/reason"
	"cube/fsm/rowtree"
)

// Secret is a row in the secret table. Stored rows are immutable. The state machine only ever sees ciphertext.
type Secret struct {
	Name     string
	Last     uint64          // the last version number used; preserved when the secret is deleted
	Versions []SecretVersion // newest first; empty if the secret was deleted
	// RolledBack lists the jobs that failed with the current version and were rolled back to an earlier one. These jobs
	// keep the earlier version until the secret is set again.
	RolledBack []string `json:",omitempty"`
}

// SecretVersion is one value of a secret.
type SecretVersion struct {
	Version uint64
	Sealed  []byte
	SetAt   time.Time
	SetBy   string
	CopyOf  uint64 `json:",omitempty"`
}

// Version returns the given version, or a CodeNotFound error if it is not retained.
func (c *Secret) Version(number uint64) (*SecretVersion, error) {
	i := slices.IndexFunc(c.Versions, func(v SecretVersion) bool { return v.Version == number })
	if i < 0 {
		return nil, api.Errorf(api.CodeNotFound,
			"secret %q has no version %d. To list its versions, run 'cube secret history %s'", c.Name, number, c.Name)
	}
	return &c.Versions[i], nil
}

func newSecrets() rowtree.Dense[*Secret] {
	return rowtree.NewDense(func(a, b *Secret) bool { return a.Name < b.Name })
}

// Secret returns the named secret or a CodeNotFound error. A returned secret always has at least one version.
func (t *tables) Secret(name string) (*Secret, error) {
	if c, ok := t.secrets.Get(&Secret{Name: name}); ok && len(c.Versions) > 0 {
		return c, nil
	}
	return nil, api.Errorf(api.CodeNotFound, "secret %.130q not found", name)
}

// Secrets yields all secrets, ordered by name.
func (s *Snapshot) Secrets() iter.Seq[*Secret] {
	return func(yield func(*Secret) bool) {
		s.secrets.Scan(func(c *Secret) bool { return len(c.Versions) == 0 || yield(c) })
	}
}

// VersionsHoldingOtherSecrets returns the earlier job versions that still have live instances and use different secrets
// than the current version. It only scans the instances if the job's secrets have changed.
func (s *Snapshot) VersionsHoldingOtherSecrets(name string) (out []*api.Job) {
	j, ok := s.jobs.rows.Get(name)
	if !ok || len(j.versions) < 2 {
		return nil
	}
	current := j.current().SecretVersions()
	candidates := map[uint64]*api.Job{}
	for _, v := range j.versions[1:] {
		if !maps.Equal(v.job.SecretVersions(), current) {
			candidates[v.job.Version] = v.job
		}
	}
	s.eachOfJob(j.handle, func(a allocation) bool {
		if old := candidates[uint64(a.version)]; old != nil && a.live() {
			out = append(out, old)
			delete(candidates, old.Version)
		}
		return len(candidates) > 0
	})
	return out
}

func (s *state) putSecret(c *Secret) {
	old, _ := s.secrets.Set(c)
	s.stored.add(api.RootNamespaceOf(c.Name), c.bytes()-old.bytes())
	s.touch(WatchKey{Table: TableSecrets})
}

func (t *tables) persistSecrets(k *snapshotWriter) {
	t.secrets.Scan(func(c *Secret) bool {
		k.json(c)
		return k.row()
	})
}

func (s *state) restoreSecret(r *reader) {
	c := &Secret{}
	r.json(c)
	if r.Err != nil {
		return
	}
	_, twice := s.secrets.Set(c)
	wrongLast := len(c.Versions) > 0 && c.Versions[0].Version != c.Last
	if twice || wrongLast {
		r.Fail("secret %q is invalid", c.Name)
	}
}

// SetSecret stores a secret value and creates a new version of each job that must pick up the change. The first element
// of Result.Registered describes the secret, and the others describe the jobs. Changed is false for skipped jobs.
type SetSecret struct {
	Name string
	// Sealed must be encrypted deterministically, so that unchanged values and retried requests can be recognized.
	Sealed []byte
}

// SetSecrets is like SetSecret for several secrets of one namespace. Result.Registered starts with them, by name.
type SetSecrets struct{ Secrets []SetSecret }

// RevertSecret is like SetSecret, but copies the value of an earlier version.
type RevertSecret struct {
	Name string
	api.SecretRevert
}

// DeleteSecret deletes a secret and all of its versions. It fails if a job still needs the secret.
type DeleteSecret struct{ Name string }

func (b *SetSecret) apply(s *state, who string) Result {
	return s.setSecrets(map[string]SecretVersion{b.Name: {Sealed: b.Sealed}}, who)
}

func (b *SetSecrets) apply(s *state, who string) Result {
	values := map[string]SecretVersion{}
	for _, c := range b.Secrets {
		values[c.Name] = SecretVersion{Sealed: c.Sealed}
	}
	if len(values) == 0 {
		return s.done()
	}
	return s.setSecrets(values, who)
}

func (s *state) setSecrets(values map[string]SecretVersion, who string) Result {
	var before, next []*Secret
	var users []*job
	for _, name := range slices.Sorted(maps.Keys(values)) {
		c, ok := s.secrets.Get(&Secret{Name: name})
		if !ok {
			c = &Secret{Name: name}
		}
		v := values[name]
		v.SetAt = s.time()
		v.SetBy = who
		own, pinned := s.secretUsers(name)
		users = append(users, own...)
		before = append(before, c)
		next = append(next, c.withValue(v, pinned))
	}
	slices.SortFunc(users, func(a, b *job) int { return cmp.Compare(a.name, b.name) })
	users = slices.Compact(users)
	if err := s.checkStoredSecrets(before, next, users); err != nil {
		return refused(s.index, err)
	}
	r := s.done()
	for i, c := range next {
		changed := c != before[i]
		if changed || len(c.RolledBack) > 0 {
			s.putSecret(&Secret{Name: c.Name, Last: c.Last, Versions: c.Versions})
		}
		r.Registered = append(r.Registered, RegisteredJob{Name: c.Name, Version: c.Last, Changed: changed})
	}
	// Do this even if the value is unchanged, so that setting the secret again retries a rollout that was reverted.
	for _, row := range users {
		spec := rotated(row.current(), next)
		if spec == nil {
			continue
		}
		if s.rolloutHalted(row) {
			r.Registered = append(r.Registered, RegisteredJob{Name: row.name, Version: row.current().Version})
			continue
		}
		spec.SubmittedBy = who
		r.Registered = append(r.Registered, s.registerJob(spec, registration{cause: api.CauseSecret, who: who}))
	}
	return r
}

// withValue returns the secret with v as its next version, or c itself if it already has that value.
func (c *Secret) withValue(v SecretVersion, pinned map[uint64]bool) *Secret {
	if len(c.Versions) > 0 && bytes.Equal(c.Versions[0].Sealed, v.Sealed) {
		return c
	}
	v.Version = c.Last + 1
	kept := []SecretVersion{v}
	for _, old := range c.Versions {
		if len(kept) < keptVersions || pinned[old.Version] {
			kept = append(kept, old)
		}
	}
	return &Secret{Name: c.Name, Last: v.Version, Versions: kept}
}

// RevertTarget returns the version that a revert would restore.
func (c *Secret) RevertTarget(r api.SecretRevert) (*SecretVersion, error) {
	if r.To != 0 {
		return c.Version(r.To)
	}
	if len(c.Versions) < 2 {
		return nil, api.Errorf(api.CodeNotFound, "secret %q has no earlier version to revert to", c.Name)
	}
	return &c.Versions[1], nil
}

func (b *RevertSecret) apply(s *state, who string) Result {
	c, err := s.Secret(b.Name)
	if err != nil {
		return refused(s.index, err)
	}
	to, err := c.RevertTarget(b.SecretRevert)
	if err != nil {
		return refused(s.index, err)
	}
	return s.setSecrets(map[string]SecretVersion{b.Name: {Sealed: to.Sealed, CopyOf: to.Version}}, who)
}

func (b *DeleteSecret) apply(s *state, _ string) Result {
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
			"secret %q is in use by %s. Stop or update the jobs that use it first", b.Name, brief.List(names, 5)))
	}
	s.putSecret(&Secret{Name: c.Name, Last: c.Last})
	return s.done()
}

// secretUsers returns the jobs that reference a secret in any retained version, and the secret versions they pin. It
// scans all jobs, because secrets rarely change and an index would have to be updated on every submission.
func (s *state) secretUsers(name string) (users []*job, pinned map[uint64]bool) {
	pinned = map[uint64]bool{}
	namespace := api.RootNamespaceOf(name)
	s.jobs.rows.Scan(func(j *job) bool {
		if api.RootNamespaceOf(j.name) != namespace {
			return true
		}
		uses := false
		for _, v := range j.versions {
			if number, ok := v.job.SecretVersions()[name]; ok {
				pinned[number] = true
				uses = true
			}
			uses = uses || slices.Contains(v.job.PasswordSecrets(), name)
		}
		if uses {
			users = append(users, j)
		}
		return true
	})
	return users, pinned
}

// needsSecret reports whether the job, as currently submitted, uses the secret in a route or could still start an
// instance that uses it.
func (s *state) needsSecret(j *job, name string) bool {
	current := j.current()
	runsOnce := current.Type == api.JobBatch && !current.Launches()
	done := current.Stopped || (runsOnce && s.finished(j.name))
	if !done && slices.Contains(current.PasswordSecrets(), name) {
		return true
	}
	active := map[uint64]bool{current.Version: !done}
	d := s.deployments.Newest(j.name)
	deploying := d != nil && d.Status.Active()
	if pos := j.lastStable(); deploying && pos >= 0 {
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

// PinSecrets returns the job with each of its secrets pinned to the current version (see Secret.RolledBack for the
// exception). It returns an error if a secret does not exist.
func (t *tables) PinSecrets(j *api.Job) (*api.Job, error) {
	versions := j.SecretVersions()
	for _, name := range append(slices.Sorted(maps.Keys(versions)), j.PasswordSecrets()...) {
		c, err := t.Secret(name)
		if err != nil {
			return nil, api.Errorf(api.CodeInvalid,
				"job %q uses secret %q, which does not exist. To create it, run 'cube secret set %s'", j.Name, name,
				name)
		}
		if _, pinned := versions[name]; pinned {
			versions[name] = t.secretVersionFor(j.Name, c)
		}
	}
	if len(versions) == 0 {
		return j, nil
	}
	return j.WithSecretVersions(versions), nil
}

func (t *tables) secretVersionFor(job string, c *Secret) uint64 {
	if current := t.jobs.get(job).current(); current != nil && slices.Contains(c.RolledBack, job) {
		if v, err := c.Version(current.SecretVersions()[c.Name]); err == nil {
			return v.Version
		}
	}
	return c.Last
}

// rotated returns a copy of j that uses the secrets' current versions, or nil if j should not be updated. Stopped jobs
// and batch jobs are skipped, because a new version would run them again.
func rotated(j *api.Job, secrets []*Secret) *api.Job {
	versions := j.SecretVersions()
	var changed []string
	for _, c := range secrets {
		if v, uses := versions[c.Name]; uses && v != c.Last {
			versions[c.Name] = c.Last
			changed = append(changed, c.Name)
		}
	}
	if len(changed) == 0 || j.Stopped {
		return nil
	}
	if j.Type.Completes() && !j.Launches() {
		return nil
	}
	spec := *j.WithSecretVersions(versions)
	spec.Origin = reason.SecretChanged.New(changed[0], versions[changed[0]])
	if len(changed) > 1 {
		spec.Origin = reason.SecretsChanged.New(brief.List(changed, 3))
	}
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
	before := j.stable()
	if v := j.version(d.Before); before == nil && v != nil {
		before = v.job
	}
	return before != nil && !api.SameExceptSecrets(j.current(), before)
}

// WithDataPasswords returns an earlier version of a job, with the passwords that the databases have now. kept names the
// secrets that this changes. A revert doesn't restore a database's data, so the old password would not work. The
// database may belong to any job.
func (t *tables) WithDataPasswords(earlier *api.Job) (_ *api.Job, kept []string) {
	versions := earlier.SecretVersions()
	for _, name := range slices.Sorted(maps.Keys(versions)) {
		c, err := t.Secret(name)
		if err != nil || versions[name] == t.secretVersionFor(earlier.Name, c) {
			continue
		}
		if t.isDataPassword(name) {
			versions[name] = t.secretVersionFor(earlier.Name, c)
			kept = append(kept, name)
		}
	}
	if len(kept) == 0 {
		return earlier, nil
	}
	return earlier.WithSecretVersions(versions), kept
}

func (t *tables) isDataPassword(secret string) bool {
	needsIt := func(j *job) bool { return j.current() != nil && slices.Contains(j.current().DataPasswords, secret) }
	return slices.ContainsFunc(t.jobs.all(), needsIt)
}
