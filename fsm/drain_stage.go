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

func (t *tables) remainingOn(node uint32) (left remaining) {
	for _, a := range t.liveAllocations(node) {
		if t.jobs.get(t.names[a.job]).everyNode() {
			left.system++
		} else {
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
