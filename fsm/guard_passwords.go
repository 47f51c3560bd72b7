package fsm

import (
	"maps"
	"slices"

	"cube/api"
)

// This part of the guard keeps a new password from locking an app out of its database.

// passwords finds the secrets that have a new value while data may depend on the old one.
func (c *comparison) passwords() {
	c.after.secrets.Scan(func(next *Secret) bool {
		if old, known := c.before.secrets.Get(next); known && old.Last != next.Last && len(next.Versions) > 0 {
			for _, j := range c.before.jobs.all() {
				c.password(j.current(), old, next)
			}
		}
		return true
	})
}

// password includes stopped jobs, which get the new value when they run again, even if the old one was deleted.
func (c *comparison) password(j *api.Job, old, next *Secret) {
	t := lockedBy(j, next.Name)
	if t == nil {
		return
	}
	// A job that was rolled back already has the value that a revert of the secret brings back.
	has, err := old.Version(j.SecretVersions()[next.Name])
	if err != nil || !slices.Equal(has.Sealed, next.Versions[0].Sealed) {
		c.Losses = append(c.Losses, api.Loss{Kind: api.LossPassword, Name: passwordOf(j), Secret: next.Name,
			Data: dataOfTask(j, t)})
	}
}

// passwordVariables finds the passwords that change in the task file or in its .env file. An automatic revert may
// take back one that has just failed.
func (c *comparison) passwordVariables(old, next *api.Job) {
	if old == nil || old.Type.Completes() || c.automatic {
		return
	}
	for _, t := range old.Tasks {
		if key := t.ChangedPassword(next.Task(t.Name)); key != "" && t.KeepsData() {
			c.Losses = append(c.Losses, api.Loss{Kind: api.LossPassword, Name: passwordOf(old), Variable: key,
				Data: dataOfTask(old, t)})
		}
	}
}

// passwordOf is the name to consent to. Changing a password is routine, so its consent ends up in scripts.
// The job's own name would also cover its files outside a volume, which the rollout may discard.
func passwordOf(j *api.Job) string { return j.Name + "/password" }

func dataOfTask(j *api.Job, t *api.Task) api.VolumeData {
	return api.VolumeData{Job: j.Name, Instance: api.InstanceName(j.Name, t.Name, 0)}
}

// lockedBy returns a task whose data may depend on the value of a secret, or nil. The job may be nil.
func lockedBy(j *api.Job, secret string) *api.Task {
	if j == nil || j.Type.Completes() || j.RootNamespace() != api.RootNamespaceOf(secret) {
		return nil
	}
	for _, t := range j.Tasks {
		if _, password := j.SecretUse(t, secret); password && t.KeepsData() {
			return t
		}
	}
	return nil
}

// WithDataPasswords returns an earlier version of a job with the passwords that databases have today, and the names of
// the secrets that this changes. A revert doesn't take their data back, whichever job they belong to.
func (t *tables) WithDataPasswords(earlier *api.Job) (_ *api.Job, kept []string) {
	versions := earlier.SecretVersions()
	for _, name := range slices.Sorted(maps.Keys(versions)) {
		c, err := t.Secret(name)
		if err != nil || versions[name] == t.secretVersionFor(earlier.Name, c) {
			continue
		}
		if slices.ContainsFunc(t.jobs.all(), func(j *job) bool { return lockedBy(j.current(), name) != nil }) {
			versions[name] = t.secretVersionFor(earlier.Name, c)
			kept = append(kept, name)
		}
	}
	if len(kept) == 0 {
		return earlier, nil
	}
	return earlier.WithSecretVersions(versions), kept
}
