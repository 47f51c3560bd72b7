package fsm

import (
	"cmp"

	"cube/api"
	"cube/api/reason"
)

// This part of the guard keeps a revert from harming data. If a task file names an older image, the user has asked for
// it. A revert can bring an older image back without the user noticing.

// RevertLosses returns what the guard would suspect about one job of a revert.
func (t *tables) RevertLosses(j RevertedJob) []api.Loss {
	diff := comparison{before: t, after: t}
	diff.downgrades(j.Current, j.Target)
	diff.job(j.Current.Name, j.Target.KeepCounts(j.Current))
	return diff.Losses
}

func (c *comparison) downgrades(current, target *api.Job) {
	for _, d := range current.Downgrades(target) {
		if !c.before.hasStored(current, d.Earlier) {
			continue
		}
		trial := RevertedJob{Current: current, Target: new(*target)}
		trial.keepDatabases()
		c.Losses = append(c.Losses, api.Loss{Kind: api.LossDowngrade, Name: api.DowngradeConsent(current.Name),
			Data: dataOfTask(target, d.Earlier), Image: d.Image, EarlierImage: d.Earlier.Container(d.Sidecar).Image,
			CanStay: len(current.Downgrades(trial.Target)) == 0})
	}
}

// revertedJob returns the version that the command has given a job by one kind of revert, or nil.
func (c *comparison) revertedJob(name string, kind reason.Kind) *api.Job {
	j := c.after.currentJob(name)
	if j == nil || j.SubmitIndex != c.after.index {
		return nil
	}
	if !c.before.isJob(name) || !reason.Has(j.Origin, kind) {
		return nil
	}
	return j
}

// reverts lists in the verdict the automatic reverts that would lose data, so that Apply skips them. No user is there
// to consent. If the whole command were refused, the deployment would never end.
func (c *comparison) reverts(changes []WatchKey, v *Verdict) {
	for _, k := range changes {
		switch k.Table {
		case TableDeployments:
			// A failed or reverted deployment always concerns data. An obstacle to the revert may be gone in a moment,
			// and any job of the run may have data.
			d := c.after.deployments.Newest(k.Key)
			if d == nil {
				continue
			}
			justReverted := d.Automatic && d.CreateIndex == c.after.index
			if d.Status == api.DeploymentFailed || justReverted {
				c.concernsData = true
			}
		case TableJobs:
			if target := c.revertedJob(k.Key, reason.RolledBack); target != nil {
				c.automaticRevert(target, v)
			}
		}
	}
}

func (c *comparison) automaticRevert(target *api.Job, v *Verdict) {
	diff := comparison{before: c.before, after: c.after, automatic: true}
	diff.job(target.Name, target)
	diff.downgrades(c.before.currentJob(target.Name), target)
	if len(diff.Losses) == 0 {
		return
	}
	if v.NoRevert == nil {
		v.NoRevert = map[string]string{}
	}
	first := diff.Losses[0]
	v.NoRevert[target.Name] = cmp.Or(first.Name, first.Data.Volume)
	if first.Kind == api.LossDowngrade {
		v.NoRevert[target.Name] = first.Data.Instance
	}
}
