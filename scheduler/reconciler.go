package scheduler

import (
	"fmt"
	"runtime"
	"slices"
	"strings"
	"time"

	"cube/api"
	"cube/api/reason"
	"cube/internal/model"
)

// reconciler processes one evaluation by comparing a job with its allocations.
type reconciler struct {
	*batch
	job       *api.Job
	toReplace []api.ID  // allocations that a user asked to replace
	by        string    // user who requested the replacements, if known
	since     time.Time // when the evaluation was created
	rows      []model.AllocationRow
	whole     *wholeJob       // nil unless the job runs together
	quota     api.QuotaStatus // includes the placements in this plan
	result    *model.JobPlan
	messages  []api.Reason
	unplaced  []*request // one per task that has an instance that doesn't fit on any node; see reclaimRoom
	// unsatisfiable caches the results of neverReady by task name. The map is only used for lookups.
	unsatisfiable map[string]api.Reason
	full          bool // the plan is full; remaining changes are deferred to the next plan
}

// takeBudget reserves space for another change in the plan. It returns false if the plan is full.
func (c *reconciler) takeBudget() bool {
	if c.budget == 0 {
		c.full = true
		return false
	}
	c.budget--
	return true
}

func (c *reconciler) stop(row *model.AllocationRow, reason api.Reason) {
	if row.Wanted() && c.takeBudget() {
		c.result.Stops = append(c.result.Stops, model.Stop{Allocation: row.ID, Reason: reason})
		// Mark our copy of the row as stopping, so that later steps don't count the instance.
		row.Desired = api.DesiredStop
	}
}

// wake schedules another evaluation of the job, unless an earlier one is already scheduled. Times in the past are
// ignored.
func (c *reconciler) wake(at time.Time) {
	due := at.UnixNano()
	if due <= c.options.Now {
		return
	}
	if c.result.WakeAt == 0 || due < c.result.WakeAt {
		c.result.WakeAt = due
	}
}

// addNote adds a note to the task's explanation. It returns the explanation and reports whether it was newly created.
func (c *reconciler) addNote(t *api.Task, note api.Reason) (e *api.Explanation, fresh bool) {
	c.messages = append(c.messages, note)
	for i := range c.result.Explanations {
		if e := &c.result.Explanations[i]; e.Task == t.Name {
			e.Note = reason.Join(e.Note, note)
			return e, false
		}
	}
	count := c.job.CountOf(t)
	c.result.Explanations = append(c.result.Explanations,
		api.Explanation{Task: t.Name, Wanted: count, Placed: count, Note: note})
	return &c.result.Explanations[len(c.result.Explanations)-1], true
}

// task reconciles a single task. It determines the state of each slot, fills the vacant slots, and advances any
// updates, drains and moves.
func (c *reconciler) task(t *api.Task) {
	r := c.request(c.job, t)
	loans := c.loans(t)
	c.stopForLoans(t, loans)
	c.updateInPlace(r)
	if c.job.Type.EveryNode() {
		c.stopOnUnsuitableNodes(r)
	}
	c.stopSurplus(r)
	if c.full {
		return
	}
	waits := c.unmetDependency(t)
	r.waits, r.waitFailed = waits.reason != "", waits.failed
	r.before = c.previousRequest(r)
	c.handOver(r)
	slots := c.slots(r)
	keepEmpty(slots, loans)
	c.limitParallel(t, slots)
	held := r.waits && slices.ContainsFunc(slots, func(s slot) bool {
		return s.state == slotWaiting || s.state == slotOutdated
	})
	e := c.place(r, slots)
	if c.full {
		return
	}
	if held {
		e = c.explainWait(t, slots, e, waits)
	}
	if e != nil {
		c.result.Explanations = append(c.result.Explanations, *e)
	}
	c.finish(t, slots)
	c.update(r, slots, held)
	c.drain(r, slots)
	c.rebalance(r, slots)
	if away := c.describeDisconnected(r.task, slots); away != "" {
		c.addNote(r.task, away)
	}
}

// maxMessage is the maximum size of JobPlan.Message in bytes, enough for a line or two of terminal output.
const maxMessage = 512

// report adds a reason to the plan's message.
func (c *reconciler) report(r api.Reason) { c.messages = append(c.messages, r) }

// panicReason returns a reason with the panic value and the top frames of the stack.
func panicReason(value any) api.Reason {
	var pcs [32]uintptr
	frames := runtime.CallersFrames(pcs[:runtime.Callers(2, pcs[:])])
	var where []string
	const maxFrames = 4
	for len(where) < maxFrames {
		f, more := frames.Next()
		if !strings.HasPrefix(f.Function, "runtime.") && !strings.Contains(f.Function, ".attempt.") {
			function := f.Function[strings.LastIndexByte(f.Function, '/')+1:]
			file := f.File[strings.LastIndexByte(f.File, '/')+1:]
			where = append(where, fmt.Sprintf("%s %s:%d", function, file, f.Line))
		}
		if !more {
			break
		}
	}
	return reason.SchedulerPanic.New(fmt.Sprint(value), strings.Join(where, ", from "))
}
