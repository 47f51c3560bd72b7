package fsm

import (
	"strconv"

	"cube/api"
	"cube/api/reason"
	"cube/internal/model"
)

// checkPlacement checks a placement against the current state, which includes the plan's earlier placements. It returns
// the task's handle, or the reason for rejecting the placement.
func (s *state) checkPlacement(j *job, p *model.Placement, stops map[api.ID]bool) (task uint32, why api.Reason) {
	current := &j.versions[0]
	if current.job.Stopped {
		return 0, reason.RejectJobStopped.New()
	}
	planned := j.version(p.Version)
	if planned == nil || planned.job.Task(p.Task) == nil {
		return 0, reason.RejectNoTask.New(p.Version)
	}
	if planned.job.AwaitedRelease(p.Task) != "" {
		return 0, reason.RejectUnreleased.New()
	}
	task, known := s.handles[p.Task]
	slotExists := known && p.Slot < current.count(task)
	if !slotExists || !current.job.Run.HasTurn() {
		return 0, reason.RejectSlotUnneeded.New()
	}
	if current.job.MayComplete(planned.job.Task(p.Task)) && s.completed(j, p.Version, task, p.Slot) {
		return 0, reason.RejectSlotComplete.New()
	}
	if reason := s.checkSlot(j, task, p, stops); reason != "" {
		return 0, reason
	}
	if current.job.Type.EveryNode() {
		if reason := s.checkNodeSlot(j, task, p); reason != "" {
			return 0, reason
		}
	}
	if reason := s.checkNode(p, planned.job, planned.job.Task(p.Task)); reason != "" {
		return 0, reason
	}
	if reason := s.checkQuota(j, p); reason != "" {
		return 0, reason
	}
	if reason := s.checkBindings(planned.job, p.Task, p.Slot, p.Node); reason != "" {
		return task, reason
	}
	return task, s.checkOwnVolumes(planned.job, p)
}

// checkSlot ensures that a slot has at most one live allocation, plus at most one live replacement. If p.Beside is
// true, the new allocation runs alongside the one it replaces. Otherwise, it can only replace an allocation that is
// stopping.
func (s *state) checkSlot(j *job, task uint32, p *model.Placement, stops map[api.ID]bool) api.Reason {
	var holder allocation
	for _, a := range s.allocations.ofSlot(j.handle, task, p.Slot) {
		if !a.live() {
			continue
		}
		if holder.id != 0 {
			return reason.RejectSlotFull.New()
		}
		holder = a
	}
	switch {
	case holder.id == 0:
		old, ok := s.allocations.get(p.Replaces)
		sameSlot := old.job == j.handle && old.task == task && old.slot == p.Slot
		if ok && !sameSlot {
			return reason.RejectOtherSlot.New()
		}
	case holder.id != p.Replaces:
		return reason.RejectSlotTaken.New(s.text.Format(holder.id))
	case !p.Beside && !stops[holder.id] && holder.desired != api.DesiredStop:
		return reason.RejectNotStopping.New(s.text.Format(holder.id))
	}
	return ""
}

// checkNode returns a rejection reason if the node cannot run the instance.
func (s *state) checkNode(p *model.Placement, j *api.Job, task *api.Task) api.Reason {
	n, ok := s.nodes.get(p.Node)
	switch {
	case !ok:
		return reason.RejectNoNode.New()
	case !n.node.Ready():
		return reason.RejectNodeUnready.New()
	case p.Held.CPU < 0 || p.Held.Memory < 0 || p.Held.Disk < 0:
		return reason.RejectNegative.New()
	case len(p.Ports) > 255:
		return reason.RejectManyPorts.New()
	}
	if why := s.checkSharedMounts(n.node, j, task); why != "" {
		return why
	}
	return s.checkFit(n, p, j, task)
}

// checkFit returns a rejection reason if the node lacks the resources, ports, volumes or devices for the instance.
func (s *state) checkFit(n nodeRow, p *model.Placement, j *api.Job, task *api.Task) api.Reason {
	if free := n.node.Resources.Sub(n.held); !p.Held.Fits(free) {
		name, wanted, seen := p.Held.Shortfall(free)
		return reason.RejectNoRoom.New(name, wanted, seen)
	}
	if reason := s.checkPorts(n.handle, p.Ports, task); reason != "" {
		return reason
	}
	if reason := s.checkVolumes(n.node, n.handle, j, task.ForSlot(p.Slot)); reason != "" {
		return reason
	}
	return s.checkDevices(n.node, n.devices, task, p)
}

func (s *state) checkPorts(node uint32, ports []api.PortBinding, task *api.Task) api.Reason {
	for i, b := range ports {
		badTarget := b.To < 0 || b.To > 65535
		badCount := b.Count < 0 || b.Count > 65536-b.Host
		if !isPort(b.Host) || badTarget || badCount {
			return reason.RejectBadPort.New(strconv.Quote(b.Label))
		}
		for port := range b.HostPorts() {
			switch {
			case s.ports.isHeld(node, uint16(port)):
				return reason.RejectPortHeld.New(port)
			case s.ports.isQuarantined(node, uint16(port)):
				return reason.RejectPortForeign.New(port)
			}
		}
		for _, other := range ports[:i] {
			if b.Overlaps(other) && asStatic(task, b).Collides(asStatic(task, other)) {
				return reason.RejectPortTwice.New(b.Host)
			}
		}
	}
	return ""
}

// asStatic returns the task's port with the numbers that it was given.
func asStatic(task *api.Task, b api.PortBinding) api.Port {
	p, _ := task.Port(b.Label)
	p.Static, p.Count = b.Host, b.Count
	return p
}

func (s *state) place(j *job, task uint32, evaluation api.ID, p *model.Placement) {
	id := s.newID()
	s.insert(j, allocation{
		id: id, replaces: p.Replaces, evaluation: evaluation, create: s.index, modify: s.index, assigned: s.index,
		createdAt: s.now, modifiedAt: s.now, held: p.Held,
		position: position{job: j.handle, task: task, slot: p.Slot, node: s.handles[p.Node]},
		version:  uint32(p.Version), desiredState: desiredState{desired: api.DesiredRun}, phase: api.PhasePending,
	}, p.Ports, p.Devices)
	s.bind(j.version(p.Version).job, p)
	s.bindHostPaths(j.version(p.Version).job, p)
	for _, directory := range j.version(p.Version).job.Task(p.Task).LockedDirectories() {
		s.lock(p.Node, api.WriteLock{Directory: directory, Allocation: id, Job: j.name})
	}
	if p.Tracker != (model.RescheduleTracker{}) {
		s.allocations.trackers.Set(tracker{id, p.Tracker})
	}
}

func rejection(job string, p *model.Placement, reason api.Reason) model.Rejection {
	return model.Rejection{Job: job, Task: p.Task, Slot: p.Slot, Node: p.Node, Reason: reason}
}
