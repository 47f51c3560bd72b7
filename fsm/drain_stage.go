package fsm

import (
	"time"

	"cube/api"
)

// nextDrainStage advances the drain to its next stage and returns the updated node, or nil if the stage is unchanged.
// Once the deadline passes, all instances are stopped. System jobs are stopped after all other jobs have been drained.
// The drain completes when no instances remain.
func nextDrainStage(n *api.Node, left remaining, now time.Time) *api.Node {
	if !n.Drain.Active() {
		return nil
	}
	d := *n.Drain
	switch {
	case left.toDrain(&d) == 0:
		d.Stage, d.EndedAt = api.DrainComplete, now
	case d.Stage != api.DrainForced && !now.Before(d.Deadline):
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
		switch v := j.version(uint64(a.version)); {
		case j.everyNode():
			left.system++
		case v == nil || !n.KeepsForReboot(v.job, t.names[a.task]):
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
