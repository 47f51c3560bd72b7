package fsm

import (
	"slices"

	"cube/api"
)

// This part of the guard keeps a new password from locking an app out of its database.

// passwords finds the secrets that have a new value while data may depend on the old one.
func (c *comparison) passwords() {
	c.after.secrets.Scan(func(next *Secret) bool {
		old, known := c.before.secrets.Get(next)
		if !known {
			return true
		}
		if old.Last != next.Last && len(next.Versions) > 0 {
			for _, j := range c.before.jobs.all() {
				c.password(j.current(), old, next)
			}
			c.passwordWithoutJob(next.Name)
		}
		return true
	})
}

// password adds a loss if a job's data may depend on the secret's old value. It also checks stopped jobs, because they
// get the new value when they run again, even if the old one was deleted.
func (c *comparison) password(j *api.Job, old, next *Secret) {
	t := taskUsingPassword(j, next.Name)
	if t == nil || !c.before.hasStored(j, t) {
		return
	}
	// There is no loss if the job already uses the new value. That happens if the job was rolled back, and the secret
	// is now reverted too.
	has, err := old.Version(j.SecretVersions()[next.Name])
	if err != nil || !slices.Equal(has.Sealed, next.Versions[0].Sealed) {
		c.Losses = append(c.Losses, api.Loss{Kind: api.LossPassword, Name: api.PasswordConsent(j.Name),
			Secret: next.Name, Data: dataOfTask(j, t)})
	}
}

// passwordWithoutJob finds the data that depends on a secret but has no job. Either the job was purged, or the data was
// handed over to a job that doesn't exist yet.
func (c *comparison) passwordWithoutJob(secret string) {
	for _, b := range c.before.AllVolumeBindings() {
		usesPassword := !b.Use.Unused && slices.Contains(b.Use.Passwords, secret)
		if usesPassword && !c.before.isJob(b.Job) {
			c.Losses = append(c.Losses, api.Loss{Kind: api.LossPassword, Name: api.PasswordConsent(b.Job),
				Secret: secret, Data: api.VolumeData{Job: b.Job, Instance: b.Instance(), NodeName: b.NodeName}})
		}
	}
}

// passwordVariables finds the passwords that change in the task file or in its .env file. It skips automatic reverts,
// because they may undo a password that has just failed.
func (c *comparison) passwordVariables(old, next *api.Job) {
	if old == nil || old.Type.Completes() || c.automatic {
		return
	}
	for _, t := range old.Tasks {
		successor := next.Task(t.Name)
		for _, r := range t.Volumes {
			if successor == nil && !r.Reads() { // It may have been renamed.
				successor = writerOf(next, api.VolumeBinding{Volume: r.Source})
			}
		}
		if key := t.ChangedPassword(successor); key != "" && c.before.hasStored(old, t) {
			c.Losses = append(c.Losses, api.Loss{Kind: api.LossPassword, Name: api.PasswordConsent(old.Name),
				Variable: key, Data: dataOfTask(old, t)})
		}
	}
}

// hasStored reports whether a task may have stored data. It is false if the task only writes to volumes that it doesn't
// have yet, for example because they were deleted.
func (t *tables) hasStored(j *api.Job, task *api.Task) bool {
	mounted := func(bound []api.VolumeBinding) bool { return task.ForSlot(bound[0].Label.Slot).Writes(bound[0].Volume) }
	outsideVolumes := len(task.SharedMounts)+len(task.WrittenHostPaths()) > 0
	return outsideVolumes || slices.ContainsFunc(t.guardedCopies(j.Name), mounted)
}

func dataOfTask(j *api.Job, t *api.Task) api.VolumeData {
	return api.VolumeData{Job: j.Name, Instance: api.InstanceName(j.Name, t.Name, 0)}
}

// taskUsingPassword returns a task whose data may depend on the value of a secret, or nil. The job may be nil.
func taskUsingPassword(j *api.Job, secret string) *api.Task {
	if j == nil || j.RootNamespace() != api.RootNamespaceOf(secret) {
		return nil
	}
	for _, t := range j.Tasks {
		if slices.Contains(j.DatabaseSecrets(t), secret) {
			return t
		}
	}
	return nil
}
