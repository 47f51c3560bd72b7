package command

import (
	"fmt"
	"slices"
	"time"

	"cube/api"
)

// checkScale is check for 'cube task scale'. Its goal is the number of one task's healthy instances, of any version.
// whole is the outcome for the whole job, which may depend on a deployment that goes nowhere, or on another task.
func (c *runCondition) checkScale(whole outcome, now time.Time) outcome {
	job, d := c.status.Job, c.status.Deployment
	task := job.Task(c.scale.Task)
	if c.scale.Task == "" {
		task = job.Tasks[0]
	}
	settled := d == nil || d.Version == c.version && d.Status == api.DeploymentSuccessful
	if task == nil || task.Count != c.scale.Count || job.Stopped || job.Type != api.JobService ||
		settled && whole.state == met {
		return whole
	}
	healthy, failing := c.countSlots(task)
	summary := fmt.Sprintf("task %q: %d of %d instances %s", task.Name, healthy, task.Count, c.targetState())
	if !settled {
		summary += fmt.Sprintf(". Deployment of version %d: %s", d.Version, d.Status)
	}
	stopping := slices.ContainsFunc(c.surplus(), func(a *api.Allocation) bool { return a.Task == task.Name })
	giveUp := c.progressAt.Add(progressTimeout)
	switch {
	case healthy == task.Count && !stopping:
		return metOutcome("%s", summary)
	case settled:
		return whole
	case stopping || healthy+failing+c.notPlaced() < task.Count:
		return outcome{recheckAt: c.nextStartDeadline()}
	case now.Before(giveUp):
		return outcome{recheckAt: giveUp}
	}
	return unmetOutcome(summary, c.reasons("")...)
}

// countSlots returns how many of the task's slots have a healthy instance, and how many others have a failing one.
func (c *runCondition) countSlots(task *api.Task) (healthy, failing int) {
	good, bad := map[int]bool{}, map[int]bool{}
	for _, a := range c.status.Allocations {
		switch {
		case a.Task != task.Name || a.Slot >= task.Count || a.Desired != api.DesiredRun:
		case a.Phase == api.PhaseRunning && a.Health == api.HealthHealthy:
			good[a.Slot] = true
		case a.ReplacedBy == "" && c.isFailing(a, task):
			bad[a.Slot] = true
		}
	}
	for slot := range good {
		delete(bad, slot)
	}
	return len(good), len(bad)
}
