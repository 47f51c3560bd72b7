package command

import (
	"fmt"

	"cube/api"
	"cube/api/wording"
)

// checkDeployment checks the deployment for the version being monitored. It sets hasDeadline if the caller should wait
// for the deployment to finish before reporting a failure.
func (c *runCondition) checkDeployment() outcome {
	d := c.status.Deployment
	switch {
	case d == nil:
		return outcome{}
	case d.Version > c.version && d.Automatic && d.Before == c.version:
		return unmetOutcome(fmt.Sprintf("job %q version %d failed and was replaced by version %d", c.name, c.version,
			d.Version),
			printable(wording.Reason(c.status.Job.Origin)))
	case d.Version != c.version:
		return outcome{}
	}
	// The instances may have got there after all, for example a slow program after the deadline.
	halted := d.Status == api.DeploymentPaused || d.Status == api.DeploymentFailed && c.unchanged
	if o := c.checkInstances(c.now); halted && o.state == met && len(c.status.Job.Unreleased) == 0 {
		return metOutcome("%s. Deployment of version %d: %s", o.summary, d.Version, d.Status)
	}
	switch d.Status {
	case api.DeploymentFailed, api.DeploymentReverted:
		return unmetOutcome(fmt.Sprintf("deployment of job %q version %d failed", c.name, c.version),
			append([]string{printable(d.Reason)}, c.reasons(d.Reason)...)...)
	case api.DeploymentPaused:
		return unmetOutcome(fmt.Sprintf("deployment of job %q version %d is paused", c.name, c.version),
			"To resume the deployment, run: cube deployment resume "+c.hintName)
	case api.DeploymentRunning:
		return c.checkCanaries(d)
	}
	return outcome{}
}

// deploying reports whether the version's deployment is in progress.
func (c *runCondition) deploying() bool {
	d := c.status.Deployment
	return d != nil && d.Version == c.version && d.Status == api.DeploymentRunning
}

// checkCanaries reports success once all canaries are healthy and awaiting manual promotion. Otherwise, it sets
// hasDeadline if there are unpromoted canaries or the job uses auto_revert. That flag tells the caller to wait for the
// deployment's result instead of giving up early.
func (c *runCondition) checkCanaries(d *api.DeploymentView) outcome {
	canaries, ready := 0, true
	for _, t := range d.Tasks {
		if t.Canaries > 0 && !t.Promoted {
			canaries += min(t.Canaries, t.Desired)
			ready = ready && t.Healthy >= min(t.Canaries, t.Desired)
		}
	}
	automatic, reverts := true, c.reverts
	for _, t := range c.status.Job.Tasks {
		automatic = automatic && (t.Update.Canary == 0 || t.Update.AutoPromote)
		reverts = reverts || t.Update.AutoRevert
	}
	if canaries > 0 && ready && !automatic {
		return metOutcome(
			"job %q version %d: %d of %d canaries healthy. To update the rest, run 'cube deployment promote %s'",
			c.name, c.version, canaries, canaries, c.hintName)
	}
	return outcome{hasDeadline: reverts || canaries > 0}
}
