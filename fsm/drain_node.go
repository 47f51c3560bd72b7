package fsm

import (
	"maps"
	"slices"
	"time"

	"cube/api"
	"cube/internal/model"
)

// DrainNode starts, updates or cancels a drain. If neither Begin nor Cancel is set, it advances the current drain if
// the next stage is due (see nextDrainStage).
type DrainNode struct {
	Node   string
	Begin  *api.DrainRequest       `json:",omitempty"`
	Cancel *api.CancelDrainRequest `json:",omitempty"`
}

// apply updates a node's drain and evaluates all jobs with instances on the node.
func (b *DrainNode) apply(s *state, who string) Result {
	n, ok := s.nodes.get(b.Node)
	if !ok {
		return refused(s.index, noNode(b.Node))
	}
	var changed *api.Node
	var err error
	switch {
	case b.Begin != nil:
		changed, err = s.beginDrain(n, b.Begin, who)
	case b.Cancel != nil:
		changed, err = s.cancelDrain(n.node, b.Cancel)
	default:
		changed = nextDrainStage(n.node, s.remainingOn(n.handle, n.node), s.time())
	}
	switch {
	case err != nil:
		return refused(s.index, err)
	case changed == nil:
		return s.done()
	}
	n.node = changed
	s.putNode(n)
	s.emit(s.drainEvent(changed))
	affected := map[string]bool{}
	for _, a := range s.liveAllocations(n.handle) {
		affected[s.names[a.job]] = true
	}
	for _, name := range slices.Sorted(maps.Keys(affected)) {
		if j := s.jobs.get(name); !s.fullyStopped(j) {
			s.evaluate(j, api.CauseDrain, n.id, nil)
		}
	}
	return s.done()
}

// beginDrain starts a drain, or updates the settings of the drain in progress, and returns the updated node. If the
// node is empty, the drain completes immediately.
func (s *state) beginDrain(row nodeRow, r *api.DrainRequest, by string) (*api.Node, error) {
	if err := r.Check(); err != nil {
		return nil, err
	}
	n, now := row.node, s.time()
	if n.Status == api.NodeDown {
		return nil, api.Errorf(api.CodeConflict, "node %s is down and has no instances to drain. To keep the node ineligible when it comes back, run 'cube node eligibility -disable %s'", n.Name, n.Name)
	}
	d := &api.Drain{Stage: api.DrainMoving, By: by, Message: r.Message, StartedAt: now,
		IgnoreSystem: r.IgnoreSystem || r.Reboot, Reboot: r.Reboot}
	switch {
	case r.Force:
		d.Deadline = now
	case r.Deadline == 0:
		d.Deadline = now.Add(api.DefaultDrainDeadline)
	default:
		d.Deadline = now.Add(r.Deadline)
	}
	changed := s.withEligibility(n, false, r.Message)
	changed.Drain = d
	left := s.remainingOn(row.handle, changed)
	d.Instances = left.toDrain(d)
	if n.Drain.Active() {
		d.StartedAt, d.Instances = n.Drain.StartedAt, max(d.Instances, n.Drain.Instances)
	}
	if next := nextDrainStage(changed, left, now); next != nil {
		return next, nil
	}
	return changed, nil
}

// cancelDrain cancels the active drain and returns the updated node. If the node stays ineligible, the user and reason
// recorded by the drain are preserved.
func (s *state) cancelDrain(n *api.Node, r *api.CancelDrainRequest) (*api.Node, error) {
	switch {
	case n.Drain == nil:
		return nil, api.Errorf(api.CodeConflict, "node %s is not being drained", n.Name)
	case !n.Drain.Active():
		return nil, api.Errorf(api.CodeConflict,
			"node %s has already been drained. To use the node again, run 'cube node eligibility -enable %s'", n.Name,
			n.Name)
	}
	changed := s.withEligibility(n, !r.KeepIneligible, "")
	changed.Drain = nil
	return changed, nil
}

// endRebootDrain makes a node eligible again if it was drained for a reboot and has rebooted since. Without a boot ID,
// a restart of the agent counts. n is the new registration, which is changed in place.
func (s *state) endRebootDrain(n, old *api.Node) {
	restarted := old.Incarnation != n.Incarnation
	sameBoot := n.BootID != "" && n.BootID == old.BootID
	rebooted := restarted && !sameBoot
	if old.AwaitsReboot() && rebooted {
		*n = *s.withEligibility(n, true, "")
		n.Drain = nil
		n.RebootedAt = s.time()
		s.emit(model.Event{Type: model.EventEligible, Node: n.ID})
	}
}

// DrainDue reports whether a drain can advance to its next stage at the given time, in Unix nanoseconds. If so, the
// leader commits a DrainNode.
func (s *Snapshot) DrainDue(n *api.Node, now int64) bool {
	row, ok := s.nodes.get(n.ID)
	return ok && nextDrainStage(n, s.remainingOn(row.handle, n), time.Unix(0, now)) != nil
}

// nextDrainStage advances the drain to its next stage and returns the updated node, or nil if the stage is unchanged.
// Once the deadline passes, all instances are stopped. System jobs are stopped after all other jobs have been drained.
// The drain completes when no instances remain. Until the deadline, it also waits for an edge to leave DNS.
func nextDrainStage(n *api.Node, left remaining, now time.Time) *api.Node {
	if !n.Drain.Active() {
		return nil
	}
	d := *n.Drain
	overdue := !now.Before(d.Deadline)
	switch {
	case left.toDrain(&d) == 0 && (len(n.AwaitedRecords()) == 0 || overdue):
		d.Stage, d.EndedAt = api.DrainComplete, now
	case d.Stage != api.DrainForced && overdue:
		d.Stage = api.DrainForced
	case d.Stage == api.DrainMoving && left.others == 0:
		d.Stage = api.DrainSystem
	default:
		return nil
	}
	changed := *n
	changed.Drain = &d
	return &changed
}

// remaining counts the live allocations on a node.
type remaining struct {
	system int // allocations of system and sysbatch jobs
	others int // allocations of service and batch jobs
}

// remainingOn counts the allocations on the node with the given handle, except those that its drain keeps there.
func (t *tables) remainingOn(handle uint32, n *api.Node) (left remaining) {
	for _, a := range t.liveAllocations(handle) {
		j := t.jobs.get(t.names[a.job])
		v := j.version(uint64(a.version))
		switch {
		case j.everyNode():
			left.system++
		case v == nil || !n.KeepsForReboot(v.job, t.names[a.task]) || t.awaitsSwitchover(&a):
			left.others++
		}
	}
	return left
}

// toDrain returns the number of allocations that still need to be drained.
func (r remaining) toDrain(d *api.Drain) int {
	if d.IgnoreSystem {
		return r.others
	}
	return r.others + r.system
}
