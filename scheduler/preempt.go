package scheduler

import (
	"iter"
	"slices"

	"cube/api"
	"cube/api/reason"
	"cube/internal/model"
	"cube/scheduler/preempt"
)

// preempt stops instances of lower-priority jobs to make room for instances that do not fit on any node. It also adds a
// note to e saying what the job is waiting for. The callback returns the candidate nodes for the i-th instance.
// Preemption only helps with insufficient resources, so nodes that were rejected for other reasons are skipped. Tasks
// that request devices only preempt previews.
func (c *reconciler) preempt(r *request, vacant int, nodes func(i int) iter.Seq[int], e *api.Explanation) {
	room := roomMaker{c: c, priority: c.job.Priority}
	if !c.preemptsByPriority(r) {
		if !c.outranksPreviews() {
			return
		}
		room.priority = onlyPreviews
	}
	for i := 0; i < vacant && c.quota.Fits(r.task.Reserved()) && !c.full; i++ {
		if node, ok := room.reserve(r.task.Reserved(), r.preemptible(nodes(i))); ok {
			c.quota.Used = c.quota.Used.AddInstances(1, r.task.Reserved())
			c.view.reserveClaims(node, r.task)
			c.view.counts.touch(node)
			c.view.counts.live[node]++
		}
	}
	e.Note = reason.Join(e.Note, room.report())
}

// These priorities are only used for preemption. Previews have previewRank, which is below the priority of every job.
// A job that preempts with the priority onlyPreviews stops previews and nothing else.
const (
	previewRank  = -preempt.Gap
	onlyPreviews = 0
)

func (c *reconciler) preemptsByPriority(r *request) bool {
	return slices.Contains(c.options.Preempt, c.job.Type) && len(r.task.Devices) == 0 && !c.job.IsPreview()
}

// outranksPreviews reports whether there are previews that the job may preempt. It may do so even if preemption is
// not enabled.
func (c *reconciler) outranksPreviews() bool {
	return len(c.state.Previews()) > 0 && !c.job.IsPreview() && c.job.Priority > api.MinPriority
}

// displacePreviews stops previews to make room for another instance in a slot. It reports whether there will be enough
// room.
func (c *reconciler) displacePreviews(r *request, s *slot) bool {
	if c.full || !c.outranksPreviews() || !c.withinQuota(r, s) {
		return false
	}
	own := r.forSlot(s.number)
	candidates := slices.Collect(r.preemptible(own.feasibleNodes()))
	nodes := slices.DeleteFunc(candidates, func(node int) bool {
		if own.fits(node) {
			return true
		}
		return c.job.Type.EveryNode() && node != s.last.NodeOrdinal
	})
	return c.awaitRoom(r.task.Reserved(), nodes)
}

// displacePreviewsForSwap is like displacePreviews for an instance that stops before its successor starts. On its own
// node, the successor takes over its resources, ports and volumes.
func (c *reconciler) displacePreviewsForSwap(r *request, s *slot) bool {
	ask, held, node := r.task.Reserved(), s.last.Held, s.last.NodeOrdinal
	growth := api.Resources{CPU: max(0, ask.CPU-held.CPU), Memory: max(0, ask.Memory-held.Memory),
		Disk: max(0, ask.Disk-held.Disk)}
	mayStay := node >= 0 && r.forSlot(s.number).feasible.has(node)
	if mayStay && c.outranksPreviews() && c.awaitRoom(growth, []int{node}) {
		return true
	}
	return c.displacePreviews(r, s)
}

// awaitsSecondNode reports whether a vacant slot waits for previews to leave a node, instead of joining all the other
// instances of its service. Only one slot waits at a time. The task's counts must be up to date.
func (c *reconciler) awaitsSecondNode(r *request, s *slot) bool {
	if !c.outranksPreviews() || len(c.result.Reservations) > 0 {
		return false
	}
	if r.forSlot(s.number).confinedTo() < 0 {
		return false
	}
	return c.displacePreviews(r, s)
}

// awaitRoom stops previews on one of the nodes, and reports whether that makes enough room.
func (c *reconciler) awaitRoom(ask api.Resources, nodes []int) bool {
	room := roomMaker{c: c, priority: onlyPreviews}
	if _, ok := room.reserve(ask, slices.Values(nodes)); !ok {
		return false
	}
	c.result.Status = api.EvalBlocked
	room.report()
	return true
}

// roomMaker reserves room for a job's instances, and preempts those that hold it.
type roomMaker struct {
	c        *reconciler
	priority int
	reserved int
	victims  []string
}

// reserve chooses one of the nodes. ok is false if none of them can make room.
func (m *roomMaker) reserve(ask api.Resources, nodes iter.Seq[int]) (node int, ok bool) {
	c := m.c
	if c.capacity == nil {
		c.capacity = preempt.NewCapacity(c.instancesOn)
	}
	node, stops, ok := c.capacity.Reserve(ask, m.priority, nodes)
	if !ok {
		return 0, false
	}
	m.reserved++
	c.result.Reservations = append(c.result.Reservations, api.Reservation{Node: c.view.nodes[node].ID, Resources: ask})
	// The view only reserves resources that are currently free. Resources that will be freed later are tracked by
	// c.capacity.
	c.view.reserve(node, ask)
	for _, i := range stops {
		if !c.takeBudget() {
			break
		}
		c.result.Preemptions = append(c.result.Preemptions, model.Preemption{Allocation: i.ID, Job: i.Job,
			Reason: reason.Preempted.New(model.NameSeenBy(i.Job, c.job.Name), c.job.Priority,
				c.state.Job(i.Job).Priority)})
		m.victims = append(m.victims, model.NameSeenBy(c.job.Name, i.Name)+" on "+c.view.nodes[node].Name)
	}
	return node, true
}

// report adds a note to the job's messages that says what the job is waiting for. It returns the note, or "" if nothing
// was reserved.
func (m *roomMaker) report() api.Reason {
	if m.reserved == 0 {
		return ""
	}
	note := reason.RoomSoon.New(m.reserved)
	if len(m.victims) > 0 {
		note = Preempting(m.reserved, m.victims)
	}
	m.c.messages = append(m.c.messages, note)
	return note
}

// Preempting returns the reason for preempting the named instances. Long lists of names are truncated. The room
// argument is the number of new instances that will fit as a result, and is omitted from the reason if it is 0.
func Preempting(room int, names []string) api.Reason {
	const maxNames = 5
	return reason.Preempting.New(room, len(names), names[:min(maxNames, len(names))])
}

// preemptible yields the nodes that pass all non-resource filters.
func (r *request) preemptible(nodes iter.Seq[int]) iter.Seq[int] {
	return func(yield func(int) bool) {
		for node := range nodes {
			if !r.feasible.has(node) || !r.passesOthers(node) {
				continue
			}
			if !yield(node) {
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
	for row := range b.state.NodeRows(v.nodes[node].ID) {
		job := b.state.Job(row.Job)
		if !row.Live() || job == nil || b.state.HoldOn(row.Job) != "" {
			continue
		}
		priority := job.Priority
		if job.IsPreview() {
			priority = previewRank
		}
		out = append(out, preempt.Instance{ID: row.ID, Job: row.Job,
			Name:     api.InstanceName(row.Job, row.Task, row.Slot),
			Priority: priority, Held: row.Held, Stopping: row.Desired == api.DesiredStop})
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
