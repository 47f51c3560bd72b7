package command

import (
	"fmt"
	"slices"
	"time"

	"cube/api"
)

const (
	// progressTimeout is how long to wait for progress before giving up. It gives the scheduler time to react, and new
	// clients time to join.
	progressTimeout = 5 * time.Second
	// maxFailedStarts is the number of failed starts after which an instance counts as failing.
	maxFailedStarts = 3
	// maxCrashes is the number of exits after which an instance is considered failing. It is higher than
	// maxFailedStarts, because tasks often crash until a dependency is up. With the default backoff, the limit is
	// reached after about 15 seconds.
	maxCrashes = 5
)

// checkInstances evaluates the instances' states, ignoring the deployment.
func (c *runCondition) checkInstances(now time.Time) outcome {
	ready, starting, failing := c.count()
	desired := c.desired()
	everyNode := c.status.Job.Type.EveryNode()
	giveUp := c.progressAt.Add(progressTimeout)
	var result outcome
	switch {
	case everyNode && !c.evaluated() && failing == 0:
		return outcome{} // the scheduler has not chosen nodes for the job yet
	case everyNode && desired == 0:
		result = unmetOutcome(fmt.Sprintf("job %q version %d is not running on any node", c.name, c.version),
			c.reasons("")...)
	case ready >= desired && len(c.surplus()) > 0:
		return outcome{}
	case ready >= desired && c.untilDone:
		return metOutcome("job %q is complete", c.name)
	case ready >= desired && len(c.retiring()) > 0:
		return outcome{}
	case ready >= desired:
		return metOutcome("job %q version %d: %d of %d instances %s", c.name, c.version, ready, desired,
			c.targetState())
	case c.noNodes:
		result = unmetOutcome("the cluster has no clients")
	case failing > 0 && starting == 0 && len(c.retiring()) == 0:
		which := "instances"
		if c.outdated() > 0 { // instances of older versions are still running
			which = "instances of this version"
		}
		result = unmetOutcome(fmt.Sprintf("job %q version %d was submitted, but %d of %d %s are %s",
			c.name, c.version, ready, desired, which, c.targetState()), c.reasons("")...)
	default:
		return outcome{}
	}
	if now.Before(giveUp) {
		return outcome{recheckAt: giveUp}
	}
	return result
}

// isFailing reports whether an instance is unlikely to become healthy without intervention.
func (c *runCondition) isFailing(a *api.Allocation, task *api.Task) bool {
	switch {
	case a.Phase == api.PhaseFailed:
		// The instance may succeed on another node, so wait for the first reschedule attempt.
		if retry := c.retry(a.Task); retry != nil {
			return retry.Attempt > 1
		}
		e := c.status.Evaluation
		return e == nil || e.Status != api.EvalPending // The scheduler has not seen the failure yet.
	case a.Phase == api.PhaseRunning:
		restarts := slices.ContainsFunc(task.Checks, func(check api.Check) bool { return check.RestartAfter > 0 })
		return a.Health == api.HealthUnhealthy && !restarts && !c.untilDone
	case a.StartedAt.IsZero():
		return a.Restarts >= maxFailedStarts || a.Restarts > 0 && a.Phase == api.PhasePending
	}
	return a.Restarts >= maxCrashes
}
