package fsm

import (
	"slices"

	"cube/api"
)

// This part of the guard keeps a new password from locking an app out of its database.

// passwords finds the secrets that have a new value while data may depend on the old one.
func (c *comparison) passwords() {
	c.after.secrets.Scan(func(next *Secret) bool {
		if old, err := c.before.Secret(next.Name); err == nil && old.Last != next.Last {
			for _, j := range c.before.jobs.all() {
				c.password(j.current(), next)
			}
		}
		return true
	})
}

// password includes stopped jobs, which get the new value when they run again.
func (c *comparison) password(j *api.Job, secret *Secret) {
	if j == nil || j.Type.Completes() || j.Namespace() != api.NamespaceOf(secret.Name) {
		return
	}
	// A job that was rolled back already has the value that a revert of the secret brings back.
	has, err := secret.Version(j.SecretVersions()[secret.Name])
	if err != nil || slices.Equal(has.Sealed, secret.Versions[0].Sealed) {
		return
	}
	for _, t := range j.Tasks {
		if _, password := j.SecretUse(t, secret.Name); password && t.KeepsData() {
			c.Losses = append(c.Losses, api.Loss{Kind: api.LossPassword, Name: j.Name, Secret: secret.Name,
				Data: api.VolumeData{Job: j.Name, Instance: api.InstanceName(j.Name, t.Name, 0)}})
			return
		}
	}
}
