package fsm

import (
	"maps"
	"slices"

	"cube/api"
)

// PinSecrets returns the job with each of its secrets pinned to the current version (see Secret.RolledBack for the
// exception). It returns an error if a secret does not exist.
func (t *tables) PinSecrets(j *api.Job) (*api.Job, error) {
	versions := j.SecretVersions()
	if len(versions) == 0 {
		return j, nil
	}
	for _, name := range slices.Sorted(maps.Keys(versions)) {
		c, err := t.Secret(name)
		if err != nil {
			return nil, api.Errorf(api.CodeInvalid,
				"job %q uses secret %q, which does not exist. To create it, run 'cube secret set %s'", j.Name, name,
				name)
		}
		versions[name] = t.secretVersionFor(j.Name, c)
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
