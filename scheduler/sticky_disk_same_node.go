package scheduler

import "slices"

// fillSticky fills vacant slots whose previous instance left data on a node. That node is reused if the new instance
// fits and the previous instance did not fail on it.
func (c *reconciler) fillSticky(r *request, slots []slot, vacant slotState) (placed int) {
	for i := range slots {
		s := &slots[i]
		if s.state != vacant || s.last == nil || c.budget == 0 || !c.withinQuota(r, s) {
			continue
		}
		node := s.last.NodeOrdinal
		if node < 0 || !r.forSlot(s.number).feasible.has(node) || slices.Contains(s.retry.avoid(c.view), int32(node)) {
			continue
		}
		if given, ok := r.grantOn(node); ok {
			c.put(r, s, node, given)
			placed++
		}
	}
	return placed
}
