package scheduler

import (
	"slices"

	"cube/api"
)

// completePair starts a second successor, if the update has just started one in the slot that began lists. The second
// only saves time, so it never stops anything, and takes no room that other work may need.
func (c *reconciler) completePair(r *request, slots []slot, p *updateProgress, began []int) {
	if !r.task.UpdatesInPairs(c.job.Type) || len(began) != 1 || !slots[began[0]].isUpdating() {
		return
	}
	if len(p.unhealthy) > 0 || len(p.healthy) < 2 || c.budget == 0 {
		return
	}
	second := standbysFirst(slots, p.healthy)[1]
	s := &slots[second]
	quota := c.quota
	quota.Used.Instances += int64(len(c.job.Tasks) - 1)
	if r.awaitsReload[s.last.ID] || s.absent != nil || !quota.Fits(c.oneOfEachTask()) {
		return
	}
	restore := discountHolders(slots, []int{second})
	defer restore()
	r.count(c.rows, c.result.Placements)
	var exclude []int32
	if sole := r.nodeOfRemainingInstances(); sole >= 0 {
		sharesItAnyway := s.last.NodeOrdinal == int(sole) && r.otherNode(int(sole)) < 0
		if !sharesItAnyway {
			exclude = append(exclude, sole)
		}
	}
	k := c.rank(r.forSlot(s.number).awayFromSiblings())
	k.vetoes = func(node int) bool {
		return !c.oneOfEachTask().Fits(c.view.free[node]) || !c.hasMeasuredMemory(r.task, node)
	}
	place := func() (int, grant, bool) { return k.next(slices.Concat(s.nextRetry.avoid(c.view), exclude)...) }
	c.replace(replacement{slot: s, order: api.OrderStartFirst, as: r, place: place})
}

// oneOfEachTask returns what one more instance of each task reserves, among the job's tasks that start first.
func (c *reconciler) oneOfEachTask() (sum api.Resources) {
	for _, t := range c.job.Tasks {
		if t.StopsFirst(c.job.Type) == "" {
			sum = sum.Add(t.Reserved())
		}
	}
	return sum
}

// hasMeasuredMemory reports whether the node's available memory would last if an instance of t, and all that this plan
// starts there for the job, grew to their limits. A default reservation says too little about what a program needs.
func (c *reconciler) hasMeasuredMemory(t *api.Task, node int) bool {
	if c.view.loadOf == nil {
		return false
	}
	id := c.view.nodes[node].ID
	limit := func(t *api.Task) int64 { return max(t.Resources.UnderQuota().MemoryLimit(), t.Reserved().Memory) }
	needed := limit(t)
	for i := range c.result.Placements {
		p := &c.result.Placements[i]
		if placed := c.job.Task(p.Task); p.Node == id && placed != nil {
			needed += limit(placed)
		}
	}
	load, known := c.view.loadOf(id)
	return known && load.MemoryTotal-load.Memory >= needed
}
