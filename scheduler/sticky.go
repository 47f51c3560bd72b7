package scheduler

import (
	"slices"

	"cube/api"
)

// gainsVolume reports whether the task has a writable volume where the previous instance of a slot had none. On the
// same node, that volume takes over what the instance wrote to its image's VOLUME.
func (c *reconciler) gainsVolume(t *api.Task, slots []slot) bool {
	if len(t.Volumes) == 0 || api.TraitsOf(t.Driver).HostFiles {
		return false
	}
	return slices.ContainsFunc(slots, func(s slot) bool {
		if s.last == nil || s.last.Version == c.job.Version {
			return false
		}
		j := c.state.JobVersion(s.last.Job, s.last.Version)
		if j == nil || j.Task(t.Name) == nil {
			return false
		}
		return slices.ContainsFunc(t.Volumes, func(v api.VolumeRequest) bool {
			same := func(o api.VolumeRequest) bool { return o.Destination == v.Destination }
			return !v.Reads() && !slices.ContainsFunc(j.Task(t.Name).Volumes, same)
		})
	})
}

// restartsWithData reports whether a restart replaces instances whose data is in their image's VOLUME.
func (c *reconciler) restartsWithData(slots []slot) bool {
	return c.job.Restarted != nil && slices.ContainsFunc(slots, func(s slot) bool {
		return s.last != nil && c.job.RenewsWithData(s.last.Task, s.number, s.last.Version)
	})
}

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
