package scheduler

import (
	"iter"
	"slices"

	"cube/api"
	"cube/api/reason"
	"cube/internal/lib/model"
	"cube/scheduler/preempt"
)

// preempt stops instances of lower-priority jobs to make room for instances that do not fit on any node. It also adds a
// note to e saying what the job is waiting for. The callback returns the candidate nodes for the i-th instance.
// Preemption only helps with insufficient resources, so nodes that were rejected for other reasons are skipped. Tasks
// that request devices never trigger preemption.
func (c *reconciler) preempt(r *request, vacant int, nodes func(i int) iter.Seq[int], e *api.Explanation) {
	if !c.mayPreempt(r) {
		return
	}
	if c.capacity == nil {
		c.capacity = preempt.NewCapacity(c.instancesOn)
	}
	reserved, victims := 0, []string(nil)
	for i := 0; i < vacant && c.quota.Fits(r.task.Reserved()); i++ {
		node, stops, ok := c.capacity.Reserve(r.task.Reserved(), c.job.Priority, r.preemptible(nodes(i)))
		if !ok {
			continue
		}
		reserved++
		c.quota.Used = c.quota.Used.AddInstances(1, r.task.Reserved())
		c.result.Reservations = append(c.result.Reservations,
			api.Reservation{Node: c.view.nodes[node].ID, Resources: r.task.Reserved()})
		// The view only reserves resources that are currently free. Resources that will be freed later are tracked by
		// c.capacity.
		c.view.reserve(node, r.task.Reserved())
		c.view.reserveClaims(node, r.task)
		c.view.counts.touch(node)
		c.view.counts.live[node]++
		for _, i := range stops {
			if !c.takeBudget() {
				return
			}
			c.result.Preemptions = append(c.result.Preemptions, model.Preemption{Allocation: i.ID, Job: i.Job,
				Reason: reason.Preempted.New(model.NameSeenBy(i.Job, c.job.Name), c.job.Priority,
					i.Priority)})
			victims = append(victims, model.NameSeenBy(c.job.Name, i.Name)+" on "+c.view.nodes[node].Name)
		}
	}
	if reserved == 0 {
		return
	}
	note := reason.RoomSoon.New(reserved)
	if len(victims) > 0 {
		note = Preempting(reserved, victims)
	}
	e.Note = reason.Join(e.Note, note)
	c.messages = append(c.messages, note)
}

// Preempting returns the reason for preempting the named instances. Long lists of names are truncated. The room
// argument is the number of new instances that will fit as a result, and is omitted from the reason if it is 0.
func Preempting(room int, names []string) api.Reason {
	return reason.Preempting.New(room, len(names), names[:min(5, len(names))])
}

func (c *reconciler) mayPreempt(r *request) bool {
	return slices.Contains(c.options.Preempt, c.job.Type) && len(r.task.Devices) == 0
}

// preemptible yields the nodes that pass all non-resource filters.
func (r *request) preemptible(nodes iter.Seq[int]) iter.Seq[int] {
	return func(yield func(int) bool) {
		for node := range nodes {
			if r.feasible.has(node) && !slices.ContainsFunc(r.others, func(f filter) bool { return !f.passes(node) }) &&
				!yield(node) {
				return
			}
		}
	}
}

// feasibleNodes yields the nodes that pass the fixed filters.
func (r *request) feasibleNodes() iter.Seq[int] {
	return func(yield func(int) bool) {
		for node := range r.view.nodes {
			if r.feasible.has(node) && !yield(node) {
				return
			}
		}
	}
}

// instancesOn returns a node's free resources and live instances.
func (b *batch) instancesOn(node int) (free api.Resources, out []preempt.Instance) {
	v := b.view
	for row := range b.state.NodeRows(v.nodes[node].ID, 0) {
		job := b.state.Job(row.Job)
		if !row.Live() || job == nil || b.state.HoldOn(row.Job) != "" {
			continue
		}
		out = append(out, preempt.Instance{ID: row.ID, Job: row.Job,
			Name:     api.InstanceName(row.Job, row.Task, row.Slot),
			Priority: job.Priority, Held: row.Held, Stopping: row.Desired == api.DesiredStop})
	}
	return v.free[node].Sub(b.awaited[node]), out
}

// reserved returns the evaluations that hold reservations for jobs outside this batch. Jobs in the batch are excluded
// because their reservations are about to be recomputed.
func reserved(s State, batch []*api.Evaluation) (out []*api.Evaluation) {
	for e := range s.WithReservations() {
		if !slices.ContainsFunc(batch, func(o *api.Evaluation) bool { return o.Job == e.Job }) {
			out = append(out, e)
		}
	}
	return out
}

// applyReservations subtracts a job's reservations from the view, so that lower-priority jobs cannot use the resources.
func (b *batch) applyReservations(name string, reservations []api.Reservation) {
	job := b.view.state.Job(name)
	for _, p := range reservations {
		node := b.view.ordinal(p.Node)
		if node == len(b.view.nodes) || b.view.nodes[node].ID != p.Node {
			continue
		}
		awaited := b.view.reserve(node, p.Resources)
		set(&b.awaited, node, b.awaited[node].Add(awaited))
		if b.capacity != nil {
			b.capacity.Take(node, awaited)
		}
		// Reservations do not record their task, so identify the task by its resource requirements.
		for i := 0; job != nil && i < len(job.Tasks); i++ {
			if job.Tasks[i].Reserved() == p.Resources {
				b.view.reserveClaims(node, job.Tasks[i])
			}
		}
	}
}
