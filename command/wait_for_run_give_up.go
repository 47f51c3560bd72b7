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
	// elsewhereTimeout is how long to wait for an unhealthy instance that listens on the wrong address or port. Some
	// programs open a management port long before their main one.
	elsewhereTimeout = time.Minute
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
		return outcome{recheckAt: c.nextStartDeadline()}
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
	case a.Unknown, a.Excused && a.Phase != api.PhaseRunning: // not the task's fault
		return false
	case a.Phase == api.PhaseRunning:
		restarts := slices.ContainsFunc(task.Checks, func(check api.Check) bool { return check.RestartAfter > 0 })
		// The checks of a slow program fail until it is up. If there is a deployment, it decides how long to wait,
		// unless the program is evidently up and listens somewhere else.
		slow := c.deploying() && !a.ListensElsewhere || c.now.Before(c.startDeadline(a))
		return a.Health == api.HealthUnhealthy && !restarts && !c.awaitsExit() && !slow
	case a.StartedAt.IsZero():
		return a.Restarts >= maxFailedStarts || a.Restarts > 0 && a.Phase == api.PhasePending
	}
	return a.Restarts >= maxCrashes && a.Restarts > c.excused[a.ID]
}

// startDeadline returns when an instance of this version must be healthy. It is zero for all other instances.
func (c *runCondition) startDeadline(a *api.Allocation) time.Time {
	if a.JobVersion != c.version || c.untilDone {
		return time.Time{}
	}
	deadline := a.CreatedAt.Add(c.status.Job.Task(a.Task).Update.HealthyDeadline)
	if a.ListensElsewhere {
		return api.Earliest(deadline, a.StartedAt.Add(elsewhereTimeout))
	}
	return deadline
}

// nextStartDeadline returns when the next unhealthy instance runs out of time, or zero if none will.
func (c *runCondition) nextStartDeadline() (next time.Time) {
	for _, a := range c.instances() {
		if at := c.startDeadline(a); a.Health == api.HealthUnhealthy && at.After(c.now) {
			next = api.Earliest(next, at)
		}
	}
	return next
}

// excuseCrashes gives crashing instances another try whenever one more instance has become healthy. They may have
// crashed only because that instance, such as a database, was slow to start.
func (c *runCondition) excuseCrashes() {
	healthy := 0
	restarts := map[string]int{}
	for _, a := range c.status.Allocations {
		restarts[a.ID] = a.Restarts
		if a.JobVersion == c.version && a.Health == api.HealthHealthy {
			healthy++
		}
	}
	if healthy > c.mostHealthy && c.deploying() {
		c.mostHealthy = healthy
		c.excused = restarts
	}
}
