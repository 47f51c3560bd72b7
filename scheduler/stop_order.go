package scheduler

import (
	"cmp"
	"slices"
	"time"

	"cube/api"
)

// stopMargin is the time that a client gets to receive a stop and to report its result.
const stopMargin = 30 * time.Second

// stopInOrder stops the instances of the tasks for which ends returns true, in the reverse order of depends_on. A task
// keeps running until the tasks that depend on it have ended, or should have ended according to their timeouts. Nothing
// waits for a node that is down.
func (c *reconciler) stopInOrder(ends func(task string) bool, reason api.Reason) {
	var rows []*api.AllocationRow
	o := stopOrder{live: map[string]bool{}, waits: map[*api.Task]stopWait{}}
	for i := range c.rows {
		switch row := &c.rows[i]; {
		case !row.Live() || !ends(row.Task):
		case row.NodeOrdinal < 0 || c.down(row):
			c.stop(row, reason)
		default:
			o.live[row.Task] = true
			rows = append(rows, row)
		}
	}
	reported := ""
	for _, row := range rows {
		var w stopWait
		if len(o.live) > 1 && row.Wanted() && !c.stopsNow(row) {
			w = o.waitOf(c.state.JobVersion(row.Job, row.Version), row.Task)
		}
		due := c.since.Add(w.limit)
		if w.dependent == "" || !due.After(time.Unix(0, c.options.Now)) {
			c.stop(row, reason)
			continue
		}
		c.wake(due)
		if reported != row.Task {
			reported = row.Task
			c.report(api.ReasonAbout, row.Task, api.NewReason(api.ReasonAwaitStop, w.dependent))
		}
	}
}

// stopsNow reports whether an instance cannot wait, because of a user's request or the deadline of a drain.
func (c *reconciler) stopsNow(row *api.AllocationRow) bool {
	if c.job == nil || slices.Contains(c.toReplace, row.ID) {
		return true
	}
	n := c.evicting(row)
	return n != nil && n.Drain.Stage != api.DrainMoving
}

// stopOrder determines what the tasks of a job wait for before they stop.
type stopOrder struct {
	live  map[string]bool // tasks that must stop and still have instances
	waits map[*api.Task]stopWait
}

// stopWait is what a task waits for before it stops.
type stopWait struct {
	dependent string        // a live task that depends on it, directly or not; "" if there is none
	limit     time.Duration // how long all its dependents may take to stop, one after another
}

// waitOf returns what a task of a job version waits for. job can be nil.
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
		w.limit = max(w.limit, next.limit+timeToStop(t))
	}
	o.waits[job.Task(task)] = w
	return w
}

// timeToStop returns the longest time that a working node needs to stop an instance.
func timeToStop(t *api.Task) time.Duration {
	total := stopMargin + t.ShutdownDelay + t.KillTimeout
	for i := range t.Parts {
		switch p := &t.Parts[i]; p.Kind {
		case api.KindSidecar:
			total += t.KillTimeout
		case api.KindPoststop:
			total += p.Timeout
		}
	}
	return total
}
