package rollout

import (
	"slices"

	"cube/api"
	"cube/api/reason"
	"cube/internal/model"
)

// checkDependencies fails the deployment if a task has timed out waiting for a dependency.
func (j *assessment) checkDependencies() {
	for _, t := range j.job.Tasks {
		c := j.tasks[t.Name]
		if c.Placed >= c.Desired {
			continue
		}
		for _, d := range t.DependsOn {
			due, met := model.DependencyDeadline(d, j.job, j.d), j.tasks[d.Task].meets(d)
			if due.IsZero() {
				continue
			}
			if !c.newest.Before(due.Add(-d.Timeout)) {
				continue // The task has started, so the condition must already have been met.
			}
			switch {
			case due.After(j.now) && slices.Contains(met, false):
				j.next = api.Earliest(j.next, due)
			case !slices.Contains(met, false):
				j.awaitsDependent = true
			case j.cause == "":
				j.cause = reason.About.New(reason.FromText(t.Name), reason.DependencyTimeout.New(d.Task,
					d.Condition, countTrue(met), len(met), d.Timeout))
			}
		}
	}
}

func countTrue(list []bool) (n int) {
	for _, is := range list {
		if is {
			n++
		}
	}
	return n
}

// meets returns which of the task's slots satisfy a dependency on it.
func (c *count) meets(d api.Dependency) []bool {
	met := c.healthy
	if d.Condition == api.DependRunning {
		met = c.running
	}
	met = slices.Clone(met)
	for _, row := range c.troubled {
		met[row.Slot] = met[row.Slot] || row.EndsWait(d, c.task)
	}
	return met
}

// checkEnded fails the deployment if a task that may end has a failed instance. It first lets the tasks that don't need
// that instance finish their update. Otherwise, a setup script that fails on its second run would block every later
// version.
func (j *assessment) checkEnded() {
	i := slices.IndexFunc(j.job.Tasks, func(t *api.Task) bool { return j.tasks[t.Name].ended != nil })
	if i < 0 {
		return
	}
	first, stuck := j.tasks[j.job.Tasks[i].Name], map[string]bool{}
	updating := slices.ContainsFunc(j.job.Tasks, func(t *api.Task) bool {
		c := j.tasks[t.Name]
		started := c.meets(api.Dependency{Condition: api.DependRunning, Optional: true})
		unfinished := c.outdated || slices.Contains(started, false)
		return unfinished && !j.isStuck(c, stuck)
	})
	if updating && !first.task.Update.AutoRevert && j.cause == "" {
		j.awaitsDependent = true
		return
	}
	j.cause = "" // Any other failure came later, and may follow from this one.
	j.blame(first.ended, reason.InstanceFailed.New)
}

// isStuck reports whether a task has failed, or waits for one that is stuck. known caches the answers.
func (j *assessment) isStuck(c *count, known map[string]bool) bool {
	if stuck, ok := known[c.Task]; ok {
		return stuck
	}
	waitsForStuckTask := func(d api.Dependency) bool {
		on := j.tasks[d.Task]
		awaitsUpdate := on.ended == nil && on.outdated
		if d.Optional && !awaitsUpdate {
			return false
		}
		return slices.Contains(on.meets(d), false) && j.isStuck(on, known)
	}
	known[c.Task] = c.ended != nil || slices.ContainsFunc(c.task.DependsOn, waitsForStuckTask)
	return known[c.Task]
}
