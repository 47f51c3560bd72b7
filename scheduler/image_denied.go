package scheduler

import (
	"slices"

	"cube/api"
	"cube/api/reason"
	"cube/internal/model"
)

// handOver stops the instances whose node is denied an image, if a node that has not been tried has room for them. The
// others stay, and start once their node has a login.
func (c *reconciler) handOver(r *request) {
	if c.job.Type.EveryNode() {
		return
	}
	counted := false
	for i := range c.rows {
		row := &c.rows[i]
		if row.Task != r.task.Name || !row.AwaitsLogin() {
			continue
		}
		as := r.forVersion(row.Version)
		if as == nil || c.moveOf(row.Replaces) != nil { // An update or a rebalance decides about the instance.
			continue
		}
		if !counted {
			r.count(c.rows, c.result.Placements)
			counted = true
		}
		if as.forSlot(row.Slot).fitsElsewhere(c.state.RescheduleHistory(row.ID).DeniedNodes) {
			c.stop(row, reason.DeniedOn.New(c.nodeName(row.Node)))
		} else {
			c.result.Status = api.EvalBlocked // Another node may join, or get room.
		}
	}
}

// forVersion returns the request with which an instance of the given version would be placed, or nil.
func (r *request) forVersion(version uint64) *request {
	if version == r.job.Version {
		return r
	}
	return r.before
}

// fitsElsewhere reports whether it is worth trying another node after the given ones were denied an image.
func (r *request) fitsElsewhere(denied []string) bool {
	if len(denied) >= model.MaxDenials {
		return false
	}
	for node := range r.feasibleNodes() {
		if r.fits(node) && !slices.Contains(denied, r.view.nodes[node].ID) {
			return true
		}
	}
	return false
}

// afterHandOver returns the retry for the replacement of an instance that was handed over. It uses up no attempt.
func (c *reconciler) afterHandOver(row *model.AllocationRow) *retry {
	next := c.sameAttempt(row)
	if next != nil && row.Version != c.job.Version {
		next.tracker = model.RescheduleTracker{}
	}
	return next
}

// findDenials notes the nodes that were denied one of the job's images.
func (w *wholeJob) findDenials() {
	c := w.c
	for i := range c.rows {
		row := &c.rows[i]
		if row.Version != c.job.Version || row.Phase == api.PhaseRunning {
			continue
		}
		denied := c.state.RescheduleHistory(row.ID).DeniedNodes
		w.denied = append(w.denied, denied...)
		w.deniedTooOften = w.deniedTooOften || len(denied) >= model.MaxDenials
	}
}

// wasDenied reports whether the node was denied one of the job's images.
func (w *wholeJob) wasDenied(node int) bool {
	return slices.Contains(w.denied, w.c.view.nodes[node].ID)
}

// leavesAfterDenial reports whether the job should move because its node is denied an image. A move stops every task.
// An update may have a mistyped image, so it only moves the job if nothing is running.
func (w *wholeJob) leavesAfterDenial() bool {
	c := w.c
	if w.deniedTooOften || !slices.ContainsFunc(w.live, w.wasDenied) {
		return false
	}
	if c.job.Stable || c.job.Version == 1 {
		return true
	}
	return !slices.ContainsFunc(c.rows, func(row model.AllocationRow) bool { return row.Phase == api.PhaseRunning })
}
