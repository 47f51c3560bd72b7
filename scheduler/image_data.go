package scheduler

import (
	"cmp"
	"slices"
	"time"

	"cube/api"
	"cube/api/reason"
	"cube/internal/lib/model"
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

// fillOnSameNodes fills vacant slots whose previous instance left data on a node. That node is reused if the new
// instance fits and the previous instance did not fail on it.
func (c *reconciler) fillOnSameNodes(r *request, slots []slot, vacant slotState) (placed int) {
	for i := range slots {
		s := &slots[i]
		if s.state != vacant || s.last == nil || c.budget == 0 || !c.withinQuota(r, s) {
			continue
		}
		node := s.last.NodeOrdinal
		if node < 0 || slices.Contains(s.retry.avoid(c.view), int32(node)) {
			continue
		}
		if !r.forSlot(s.number).feasible.has(node) {
			continue
		}
		if given, ok := r.grantOn(node); ok {
			c.put(r, s, node, given)
			placed++
		}
	}
	return placed
}

// leftImageData reports whether an instance has ended by a fault, and left data in its image's VOLUME on a living node.
func (c *reconciler) leftImageData(row *model.AllocationRow) bool {
	return row != nil && (row.LeftImageData() || c.lostWithImageData(row)) && !c.down(row) &&
		!slices.Contains(c.toReplace, row.ID)
}

// lostWithImageData reports whether only the data in its image's VOLUME ties a lost instance to its node. A volume does
// that by itself, and a restore of it must not wait.
func (c *reconciler) lostWithImageData(row *model.AllocationRow) bool {
	return row.Phase == api.PhaseLost && row.Desired == api.DesiredRun && row.NodeOrdinal >= 0 &&
		row.ImageVolumes == model.ImageVolumesWritten && row.Version == c.job.Version && c.evicting(row) == nil &&
		len(c.job.BoundVolumes(c.job.Task(row.Task))) == 0
}

// retryWithImageData fills the slots of such instances on the same node. If that is not possible, they wait.
func (c *reconciler) retryWithImageData(r *request, slots []slot) {
	if c.job.Type.EveryNode() {
		return
	}
	for i := range slots {
		s, as := &slots[i], r
		if s.state == slotPrevious {
			as = r.before
		} else if s.state != slotVacant {
			continue
		}
		if !c.leftImageData(s.last) || s.last.Version != as.job.Version || c.budget == 0 || !c.withinQuota(as, s) {
			continue
		}
		if node, given, ok := c.placeOn(as.forSlot(s.number), s.last.Node)(); ok {
			c.put(as, s, node, given)
			continue
		}
		s.state = slotIgnored
		c.result.Status = api.EvalBlocked
		c.report(reason.ImageDataWaits.New(api.InstanceName(c.job.Name, r.task.Name, s.number),
			c.nodeName(s.last.Node)))
	}
}

// imageDataWait is how long a lost instance with data in its image's VOLUME waits for its node. It covers a restart of
// the agent or the machine. It ends, because the files are often just a cache, and the task file declares no data.
const imageDataWait = 5 * time.Minute

// awaitNodesWithData keeps slots vacant whose instance was lost with its data, so that it can go on when its node
// returns. It returns why the first of them waits, or "" if none does.
func (c *reconciler) awaitNodesWithData(t *api.Task, slots []slot) (first api.Reason) {
	if c.job.Type.EveryNode() {
		return ""
	}
	for i := range slots {
		s := &slots[i]
		if (s.state != slotVacant && s.state != slotPrevious) || s.last == nil {
			continue
		}
		if why := c.whyAwaited(t, s.last); why != "" {
			s.state, first = slotAwaitsNode, cmp.Or(first, why)
		}
	}
	return first
}

func (c *reconciler) whyAwaited(t *api.Task, row *model.AllocationRow) api.Reason {
	if !c.lostWithImageData(row) || !c.down(row) {
		return ""
	}
	n := c.view.nodes[row.NodeOrdinal]
	due := n.StatusAt.Add(imageDataWait)
	if !due.After(time.Unix(0, c.options.Now)) {
		return ""
	}
	c.wake(due)
	waits := reason.AwaitsDataNode.New(api.InstanceName(c.job.Name, t.Name, row.Slot), n.Name)
	return reason.Join(waits, reason.ImageDataExpires.New(imageDataWait, c.job.Name, t.Name, row.Slot))
}
