package fsm

import (
	"bytes"

	"cube/api"
)

// SetSecret stores a secret value and creates a new version of each job that must pick up the change. The first element
// of Result.Registered describes the secret, and the others describe the jobs. Changed is false for skipped jobs.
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

// DeleteSecret deletes a secret and all of its versions. It fails if a job still needs the secret.
type DeleteSecret struct{ Name string }

func (b *SetSecret) apply(s *state, who string) Result {
	return s.setSecret(b.Name, SecretVersion{Sealed: b.Sealed, SetBy: who})
}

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
	return s.setSecret(b.Name, SecretVersion{Sealed: to.Sealed, SetBy: who, CopyOf: to.Version})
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
			"secret %q is in use by %s. Stop or update the jobs that use it first", b.Name, api.FirstOf(names, 5)))
	}
	s.putSecret(&Secret{Name: c.Name, Last: c.Last})
	return s.done()
}
