package scheduler

import (
	"cmp"
	"slices"
	"time"

	"cube/api"
	"cube/api/reason"
	"cube/internal/model"
)

// stopMargin is the time allowed for a client to receive a stop request and report the result.
const stopMargin = 30 * time.Second

// stopInOrder stops the instances of every task that matches the predicate, in reverse depends_on order. A task keeps
// running until its dependents have exited or their shutdown timeouts have passed. Instances on down nodes are stopped
// immediately and never delay other tasks.
func (c *reconciler) stopInOrder(ends func(task string) bool, why api.Reason) {
	var rows []*model.AllocationRow
	o := stopOrder{live: map[string]bool{}, waits: map[*api.Task]stopWait{}}
	for i := range c.rows {
		row := &c.rows[i]
		if !row.Live() || !ends(row.Task) {
			continue
		}
		if row.NodeOrdinal < 0 || c.down(row) {
			c.stop(row, why)
			continue
		}
		o.live[row.Task] = true
		rows = append(rows, row)
	}
	reported := ""
	for _, row := range rows {
		var w stopWait
		if len(o.live) > 1 && row.Wanted() && !c.stopsNow(row) {
			w = o.waitOf(c.state.JobVersion(row.Job, row.Version), row.Task)
		}
		due := c.since.Add(w.limit)
		if w.dependent == "" || !due.After(time.Unix(0, c.options.Now)) {
			c.stop(row, why)
			continue
		}
		c.wake(due)
		if reported != row.Task {
			reported = row.Task
			c.report(reason.About.New(reason.FromText(row.Task), reason.AwaitStop.New(reason.FromText(w.dependent))))
		}
	}
}

// stopsNow reports whether the instance must be stopped without waiting for its dependents, either because a user
// requested it or because a drain has reached its deadline.
func (c *reconciler) stopsNow(row *model.AllocationRow) bool {
	if c.job == nil || slices.Contains(c.toReplace, row.ID) {
		return true
	}
	n := c.evicting(row)
	return n != nil && n.Drain.Stage != api.DrainMoving
}

// stopOrder works out which dependents each task must wait for before it can be stopped.
type stopOrder struct {
	live  map[string]bool // tasks that must stop and still have instances
	waits map[*api.Task]stopWait
}

// stopWait describes the dependents that must exit before a task is stopped.
type stopWait struct {
	// dependent is the name of a live task that directly or indirectly depends on this one. It is empty if there is
	// none.
	dependent string
	limit     time.Duration // limit is the maximum time needed to stop all dependents in order.
}

// waitOf returns the stopWait for the named task in the given job version. job may be nil.
func (o *stopOrder) waitOf(job *api.Job, task string) stopWait {
	if job == nil {
		return stopWait{}
	}
	w, known := o.waits[job.Task(task)]
	if known {
		return w
	}
	for _, t := range job.Tasks {
		if !slices.ContainsFunc(t.DependsOn, func(d api.Dependency) bool { return d.Task == task }) {
			continue
		}
		next := o.waitOf(job, t.Name)
		if o.live[t.Name] {
			next.dependent = t.Name
		}
		w.dependent = cmp.Or(w.dependent, next.dependent)
		w.limit = max(w.limit, next.limit+stopMargin+t.TimeToStop())
	}
	o.waits[job.Task(task)] = w
	return w
}
