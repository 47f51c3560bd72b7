package scheduler

import (
	"slices"
	"strings"

	"cube/api"
	"cube/api/reason"
	"cube/internal/model"
)

// wholeJob chooses the one node of a job that runs together. The choice isn't stored: it follows from where the job's
// instances and data are.
type wholeJob struct {
	c        *reconciler           // the job's reconciler; for a one-off job, that of its parent
	requests []*request            // what the job's slots need, without duplicates
	total    api.Resources         // of all slots
	held     map[int]api.Resources // by node; includes the one-off jobs
	latest   *model.AllocationRow  // the newest live instance, or else the newest that has ended
	live     []int                 // the nodes that are up and have instances

	denied         []string // the IDs of the nodes that were denied one of its images
	deniedTooOften bool     // see model.MaxDenials

	node int // where the job belongs; -1 if no node can take it
}

// findWholeJob returns nil unless the job runs together.
func (c *reconciler) findWholeJob() *wholeJob {
	if !c.job.Together {
		return nil
	}
	if c.job.OneOff != nil {
		parent := c.state.Job(c.job.Parent)
		if parent == nil {
			return nil
		}
		c = &reconciler{batch: c.batch, job: parent, rows: slices.Collect(c.state.JobRows(parent.Name)),
			result: &model.JobPlan{}}
	}
	w := &wholeJob{c: c, held: map[int]api.Resources{}}
	for _, t := range c.job.Tasks {
		r := newRequest(c.view, c.job, t)
		for slot := range uint32(t.Count) {
			w.total = w.total.Add(t.Reserved())
			if q := r.forSlot(slot); !slices.Contains(w.requests, q) {
				w.requests = append(w.requests, q)
			}
		}
	}
	for i := range c.rows {
		row := &c.rows[i]
		w.add(row)
		if w.runs(row) && !slices.Contains(w.live, row.NodeOrdinal) {
			w.live = append(w.live, row.NodeOrdinal)
		}
	}
	family := []string{c.job.Name}
	for _, run := range c.state.OneOffs(c.job.Name) {
		if run.Job.Rehearsal() != nil { // It runs apart from the job.
			continue
		}
		family = append(family, run.Job.Name)
		for row := range c.state.JobRows(run.Job.Name) {
			w.add(&row)
		}
	}
	w.findDenials()
	w.node = w.choose(family)
	return w
}

// choose returns the job's node, or -1. It only takes a node that was denied an image if there is no other.
func (w *wholeJob) choose(family []string) int {
	node, pinned := w.pinnedTo(family)
	if pinned && !w.leavesAfterDenial() {
		return node
	}
	if len(w.denied) > 0 {
		if other := w.best(w.wasDenied); other >= 0 {
			return other
		}
	}
	if pinned {
		return node
	}
	return w.best(func(int) bool { return false })
}

// runs reports whether the instance may be running. An instance that is stopping on a down node doesn't count.
func (w *wholeJob) runs(row *model.AllocationRow) bool {
	if !row.Live() || row.NodeOrdinal < 0 {
		return false
	}
	return row.Wanted() || !w.c.down(row)
}

func (w *wholeJob) add(row *model.AllocationRow) {
	if row.NodeOrdinal < 0 {
		return
	}
	if row.Live() {
		w.held[row.NodeOrdinal] = w.held[row.NodeOrdinal].Add(row.Held)
	}
	if w.latest == nil || supersedes(row, w.latest) {
		w.latest = row
	}
}

// supersedes reports whether a shows better than b where the job runs. A live instance wins over one that has ended.
// Otherwise, the newer instance wins.
func supersedes(a, b *model.AllocationRow) bool {
	if a.Live() != b.Live() {
		return a.Live()
	}
	return a.ID > b.ID
}

// pinnedTo returns the node that the job stays on. family names the job and its one-off jobs.
func (w *wholeJob) pinnedTo(family []string) (node int, ok bool) {
	c := w.c
	if len(w.live) > 0 {
		return w.live[0], len(w.live) == 1 && !w.mustLeave(w.live[0])
	}
	for i := range c.plan.Jobs {
		if p := &c.plan.Jobs[i]; len(p.Placements) > 0 && slices.Contains(family, p.Job) {
			return c.view.ordinal(p.Placements[0].Node), true
		}
	}
	return -1, false
}

// mustLeave reports whether the node is being drained, is ruled out by a task, or no longer has the job's data. The job
// doesn't leave a node that is only short of room, because a move stops every task.
func (w *wholeJob) mustLeave(node int) bool {
	for i := range w.c.rows {
		if row := &w.c.rows[i]; row.Live() && w.c.evicting(row) != nil {
			return true
		}
	}
	lacksData := func(f filter) bool {
		switch f.Kind {
		case api.FilterVolumeData, api.FilterHostPath, api.FilterShared:
			return !f.passes(node)
		case api.FilterVolume:
			return !w.creates(f.Name) && !f.passes(node)
		}
		return false
	}
	return slices.ContainsFunc(w.requests, func(r *request) bool {
		return !r.allowed.has(node) || slices.ContainsFunc(r.fixed, lacksData)
	})
}

func (w *wholeJob) creates(volume string) bool {
	return slices.ContainsFunc(w.requests, func(r *request) bool { return r.creates(volume) })
}

// otherTaskCreates reports whether the job creates the volume, but r's task doesn't.
func (w *wholeJob) otherTaskCreates(r *request, volume string) bool {
	return !r.creates(volume) && w.creates(volume)
}

func (r *request) creates(volume string) bool {
	return slices.ContainsFunc(r.task.Volumes, func(v api.VolumeRequest) bool {
		return v.Source == volume && v.CreatesIfMissing()
	})
}

// best returns a node that fits the whole job, or -1. It prefers the job's previous node, and then its tasks' scores.
func (w *wholeJob) best(skips func(node int) bool) int {
	if l := w.latest; l != nil && !skips(l.NodeOrdinal) && w.whyUnfit(l.NodeOrdinal) == "" {
		return l.NodeOrdinal
	}
	v := w.c.view
	var candidates []candidate
	for node := range v.nodes {
		if !skips(node) && w.total.Fits(v.free[node].Add(w.held[node])) && w.whyUnfit(node) == "" {
			tie := mix64(v.hash[node] ^ hashString(w.c.job.Name))
			candidates = append(candidates, candidate{node: int32(node), tie: tie})
		}
	}
	if len(candidates) == 0 {
		return -1
	}
	for _, r := range w.requests {
		r.count(w.c.rows, nil)
		score := w.c.algorithm(r)
		for i := range candidates {
			if node := int(candidates[i].node); r.feasible.has(node) && r.fits(node) {
				candidates[i].score += score(node)
			}
		}
	}
	heapify(candidates, better)
	return int(candidates[0].node)
}

// whyUnfit returns why the node can't run the whole job, or "" if it can.
func (w *wholeJob) whyUnfit(node int) api.Reason {
	if why := w.rulesOut(node); why != "" {
		return why
	}
	return lacksRoom(w.c.view.nodes[node], w.total, w.c.view.free[node].Add(w.held[node]))
}

// displacePreviews makes room for a job that fits on no node, unless one of its tasks has done that already. It
// returns what the job then waits for.
func (w *wholeJob) displacePreviews() api.Reason {
	c := w.c
	if len(c.result.Reservations) > 0 || !c.quota.Fits(w.total) || !c.outranksPreviews() {
		return ""
	}
	ruledOut := func(node int) bool { return w.rulesOut(node) != "" }
	nodes := slices.DeleteFunc(slices.Collect(c.view.everyNode()), ruledOut)
	room := roomMaker{c: c, priority: onlyPreviews}
	room.reserve(w.total, slices.Values(nodes))
	return room.report()
}

// rulesOut is like whyUnfit, but ignores how much room the node has.
func (w *wholeJob) rulesOut(node int) api.Reason {
	n := w.c.view.nodes[node]
	_, present := w.held[node]
	for _, r := range w.requests {
		for f := range r.failedFilters(node) {
			if f.Kind == api.FilterVolume && w.otherTaskCreates(r, f.Name) {
				continue // The filter of that task decides.
			}
			isFixed := f.rank < len(r.fixed)
			if !isFixed && present {
				continue // The job itself may hold the port, the device or the volume.
			}
			aboutRoom := f.Kind.Numeric() && f.Kind != api.FilterDynamicPorts
			if aboutRoom || f.Kind == api.FilterDistinctHosts {
				continue
			}
			return reason.TogetherTask.New(r.task.Name, new(f.failure(n)).Reason())
		}
	}
	return ""
}

// lacksRoom returns which of the resources a node has too little of, or "".
func lacksRoom(n *api.Node, total, free api.Resources) api.Reason {
	resources := []refusal{
		amountRefusal(0, api.FilterCPU, total.CPU, free.CPU),
		amountRefusal(0, api.FilterMemory, total.Memory, free.Memory),
		amountRefusal(0, api.FilterDisk, total.Disk, free.Disk),
	}
	for _, f := range resources {
		if f.ask > f.free {
			return new(f.failure(n)).Reason()
		}
	}
	return ""
}

// placesOn returns the node for new instances, or -1. A job that has yet to leave its node keeps using it.
func (w *wholeJob) placesOn() int {
	if len(w.live) == 1 {
		return w.live[0]
	}
	return w.node
}

// request is like newRequest, but keeps a job that runs together on its node.
func (c *reconciler) request(job *api.Job, t *api.Task) *request {
	r, w := newRequest(c.view, job, t), c.whole
	if w == nil {
		return r
	}
	home, only := w.placesOn(), newBitmap(len(c.view.nodes))
	if home >= 0 {
		only.add(home)
	}
	r.narrowed = true
	r.addFixedSet("together", filter{Filter: api.Filter{Kind: api.FilterTogether}}, only, func(n *api.Node) api.Reason {
		if w.node < 0 {
			return w.whyUnfit(c.view.ordinal(n.ID))
		}
		return reason.TogetherOn.New(c.view.nodes[home].Name)
	})
	return r
}

// moveWhole stops the instances that are not on the job's node. It reports whether the job has to wait for them.
func (c *reconciler) moveWhole() bool {
	w := c.whole
	if w == nil || w.node < 0 {
		return false
	}
	if !slices.ContainsFunc(w.live, func(node int) bool { return node != w.node }) {
		return false
	}
	c.result.Status = api.EvalBlocked
	why := reason.TogetherMoves.New(c.view.nodes[w.node].Name)
	away := map[string]bool{}
	for i := range c.rows {
		row := &c.rows[i]
		if w.runs(row) && row.NodeOrdinal != w.node {
			away[row.Task] = true
		}
	}
	c.report(why)
	c.stopInOrder(func(task string) bool { return away[task] }, why)
	for _, t := range c.job.Tasks {
		if away[t.Name] {
			c.reserveSlots(t, t.Count, w.node)
		}
	}
	return true
}

// reserveWaiting keeps room on the job's node for the instances that wait for their dependencies.
func (c *reconciler) reserveWaiting() {
	if c.whole == nil || c.whole.placesOn() < 0 {
		return
	}
	for i := range c.result.Explanations {
		e := &c.result.Explanations[i]
		t := c.job.Task(e.Task)
		if e.Waiting <= 0 {
			continue
		}
		// The quota allows all waiting instances if the last one fits after the others.
		quota := c.quota
		quota.Used = quota.Used.AddInstances(int64(e.Waiting-1), t.Reserved())
		if quota.Fits(t.Reserved()) {
			c.quota.Used = quota.Used.AddInstances(1, t.Reserved())
			c.reserveSlots(t, e.Waiting, c.whole.placesOn())
		}
	}
}

// maxReservedSlots limits the size of an evaluation.
const maxReservedSlots = api.MaxJobTasks

func (c *reconciler) reserveSlots(t *api.Task, slots, node int) {
	active := func(run model.OneOffRun) bool { return run.Active && run.Job.Rehearsal() == nil }
	if c.job.AwaitsAnyRelease() || slices.ContainsFunc(c.state.OneOffs(c.job.Name), active) {
		return // A reservation would keep the job's own release step from its volumes.
	}
	room := api.Reservation{Node: c.view.nodes[node].ID, Resources: t.Reserved()}
	for range min(slots, maxReservedSlots-len(c.result.Reservations)) {
		c.result.Reservations = append(c.result.Reservations, room)
		c.applyReservations(c.job.Name, []api.Reservation{room})
	}
}

// togetherAdvice suggests the command that moves all of the job's data off a node. If the data is on two nodes, it
// assumes that the user has begun to move the data away from the node where the job last ran.
func (r *request) togetherAdvice(from *api.Node) api.Reason {
	var volumes []string
	to := "<node>"
	var latest model.AllocationRow
	for row := range r.view.state.JobRows(r.job.Name) {
		if row.ID > latest.ID {
			latest = row
		}
	}
	for b := range r.view.state.VolumeBindings(r.job.VolumeOwner(), "") {
		if !r.job.Needs(b) {
			continue
		}
		n := r.view.node(b.NodeID)
		if n == from {
			volumes = append(volumes, b.Volume)
			continue
		}
		if !r.canGatherOn(n, from, latest.Node) {
			return "" // That volume has to move here instead. The advice for its own task says so.
		}
		to = n.Name
	}
	slices.Sort(volumes)
	return reason.TogetherBound.New(from.Name, to, strings.Join(slices.Compact(volumes), " "))
}

// canGatherOn reports whether the job's data should move between two nodes that both have some of it. The data only
// moves back to the node where the job last ran if the other direction is blocked. to may be nil.
func (r *request) canGatherOn(to, from *api.Node, lastRanOn string) bool {
	if to == nil || !to.Ready() {
		return false
	}
	if r.blocksMove(to, from) {
		return false
	}
	return to.ID != lastRanOn || r.blocksMove(from, to)
}

// blocksMove reports whether a node has a configured directory or other data under the name of a volume that the job
// has on another node. A move replaces neither.
func (r *request) blocksMove(to, from *api.Node) bool {
	for b := range r.view.state.VolumeBindings(r.job.VolumeOwner(), "") {
		if b.NodeID != from.ID || !r.job.Needs(b) {
			continue
		}
		if v := to.Volume(b.Volume); v != nil && (v.IsConfigured() || !v.Empty) {
			return true
		}
	}
	return false
}
