package scheduler

import (
	"time"

	"cube/api"
)

// renameRecheck is how long to wait before rechecking a renamed task that is still starting. The timer exists only to
// keep the evaluation open. Any change in health triggers an earlier recheck.
const renameRecheck = time.Hour

// stopRemoved stops the instances of tasks that are no longer in the job. If a task with routes was only renamed, its
// old instances keep serving the routes until all new instances are healthy.
func (c *reconciler) stopRemoved() {
	reason := api.NewReason(api.ReasonTaskRemoved)
	kept := map[string]bool{}
	for i := range c.rows {
		row := &c.rows[i]
		if !row.Wanted() || c.job.Task(row.Task) != nil {
			continue
		}
		if _, known := kept[row.Task]; !known {
			kept[row.Task] = c.awaitsRenamed(row) || c.outlastsRelease(row)
		}
		switch {
		case !kept[row.Task]:
		case row.NodeOrdinal < 0 || c.down(row) || c.stopsNow(row):
			c.stop(row, reason)
		default:
			c.wake(time.Unix(0, c.options.Now).Add(renameRecheck))
		}
	}
	c.stopInOrder(func(task string) bool { return c.job.Task(task) == nil && !kept[task] }, reason)
}

// outlastsRelease reports whether an instance of a removed task keeps serving because a release step has yet to
// succeed. It doesn't if it holds something exclusive, such as a volume, which the new version may need first.
func (c *reconciler) outlastsRelease(old *api.AllocationRow) bool {
	if len(c.job.Unreleased) == 0 {
		return false
	}
	j := c.state.JobVersion(old.Job, old.Version)
	return j != nil && j.Task(old.Task).StopsFirst(j.Type) == ""
}

// awaitsRenamed reports whether the instance's task has been renamed and the new task is not healthy yet.
func (c *reconciler) awaitsRenamed(old *api.AllocationRow) bool {
	t := c.state.JobVersion(old.Job, old.Version).RenamedIn(c.job, old.Task)
	if t == nil || t.StopsFirst(c.job.Type) != "" {
		return false
	}
	var counts api.EndpointCounts
	for i := range c.rows {
		if c.rows[i].Task == t.Name {
			counts.Add(&c.rows[i])
			if c.rows[i].Standby() {
				counts.Healthy++
			}
		}
	}
	return counts.Healthy < t.Count
}
