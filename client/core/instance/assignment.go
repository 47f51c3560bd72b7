package instance

import (
	"time"

	"cube/api"
	"cube/api/reason"
	"cube/internal/model"
)

// action is the client's response to an assignment.
type action uint8

const (
	actionCreate  action = iota // create and run a new allocation
	actionRefuse                // The allocation was stopped before it could start, so report it as terminal.
	actionStop                  // stop the allocation
	actionUpdate                // update the running instance's job version or token in place
	actionRestart               // start a new run, because the servers have a higher restart count
	actionReport                // resend the latest status because the servers don't have it
)

// Change is a single difference between the servers' assignments and the client's allocations. It is an Event.
type Change struct {
	do         action
	Assignment *model.Assignment
	reason     api.Reason // reason for the final status; only set with actionStop
}

// Diff compares the servers' assignments with the client's allocations. It ignores allocations that have no matching
// assignment, so an instance is never stopped just because its assignment is missing.
func Diff(assigned []model.Assignment, known map[api.ID]*Allocation) []Change {
	return changesFor(assigned, func(id api.ID) *State {
		if a := known[id]; a != nil {
			return &a.s
		}
		return nil
	})
}

func changesFor(assigned []model.Assignment, known func(api.ID) *State) []Change {
	var changes []Change
	for i := range assigned {
		w := &assigned[i]
		a := known(w.ID)
		add := func(do action, reason api.Reason) {
			changes = append(changes, Change{do: do, Assignment: w, reason: reason})
		}
		live := a != nil && a.Stage != StageTerminal
		if !live && w.Phase.Terminal() {
			continue // The node and the servers agree that nothing runs.
		}
		switch {
		case a == nil && w.Desired == api.DesiredStop:
			add(actionRefuse, "")
		case a == nil:
			add(actionCreate, "")
		case a.Stage == StageTerminal:
			add(actionReport, "")
		case w.Phase.Terminal():
			add(actionStop, reason.EndedElsewhere.New(w.Phase.String()))
		case w.Desired == api.DesiredStop:
			// Resend the status before stopping. This advances our sequence number past the servers' sequence number,
			// so they will accept subsequent updates.
			if serversMissStatus(w, a) {
				add(actionReport, "")
			}
			add(actionStop, reason.Stopped.New())
		case w.Restarts > a.Status.Restarts && a.Stage != StageUnknown && a.Stage != StageCleanup:
			add(actionRestart, "")
		default:
			outdated := w.Version != a.Version || w.TokenIndex != a.TokenIndex
			if outdated || a.Driver == "" {
				add(actionUpdate, "")
			}
			if serversMissStatus(w, a) {
				add(actionReport, "")
			}
		}
	}
	return changes
}

// serversMissStatus reports whether the servers' copy of the status is out of sync, in which case the status must be
// resent. This can happen after a snapshot restore. It can also happen if the agent crashes between reporting a status
// and persisting it, because the agent then reuses the sequence number.
func serversMissStatus(w *model.Assignment, a *State) bool {
	if w.Seq == a.Status.Seq {
		return w.Restarts != a.Status.Restarts || w.Phase != a.Status.Phase
	}
	return w.Seq > a.Status.Seq || w.Seq < a.Acked
}

// NewAllocation creates the allocation for a new assignment, starting from the status that the servers last saw. It
// begins in StageUnknown because the driver may already have an instance for it.
func NewAllocation(w *model.Assignment) *Allocation {
	return &Allocation{State{
		ID: w.ID, Stage: StageUnknown,
		Assigned: Assigned{
			Job: w.Job, Task: w.Task, Slot: w.Slot, Version: w.Version, Ports: w.Ports, Devices: w.Devices,
			Moved: w.Moved, HadVolumes: w.HadVolumes, SlotAddress: w.Address, TokenIndex: w.TokenIndex,
		},
		Status: model.AllocationStatus{ID: w.ID, Seq: w.Seq, Restarts: w.Restarts, Phase: w.Phase},
	}}
}

// Resend reports whether the caller must report the status after this change, even if it is the same as before.
func (c Change) Resend() bool { return c.do == actionReport }

func (c Change) record(a *State, p *Policy, now time.Time) {
	w := c.Assignment
	switch c.do {
	case actionRefuse:
		if w.Seq == 0 {
			// This node has never reported the allocation, so it was never started. Don't wait for the driver to list
			// its instances, since an unresponsive engine would block the job. If an instance does turn up later, it is
			// removed.
			a.Stage = StagePending
		}
		a.requestStop(reason.NeverStarted.New())
	case actionStop:
		if w.SkipShutdownDelay {
			a.stopNow(c.reason)
		} else if w.SkipDrain {
			a.stopAfter(p.shutdownDelay(), c.reason, now)
		} else {
			a.stopGracefully(p, c.reason, now)
		}
	case actionUpdate:
		*a = update(*a, w)
	case actionRestart:
		*a = newerRun(*a, w)
	case actionReport:
		*a = renumber(*a, w.Seq)
	}
}

// newerRun retires the current instance and schedules a new one, bumping the restart count past the value recorded by
// the servers. The new instance uses the assigned job version, because the node may not have the spec of its old one.
func newerRun(a State, w *model.Assignment) State {
	a = update(a, w)
	a.retire()
	a.Stage = StagePending
	a.Exit = nil
	a.Due = time.Time{}
	a.Status.Seq = max(a.Status.Seq, w.Seq)
	a.setStatus(func(s *model.AllocationStatus) {
		s.Restarts, s.Phase = w.Restarts+1, api.PhasePending
		s.Message = reason.LaterRun.New()
	})
	return a
}

// update applies assignment w to the allocation, copying only the fields that can be updated in place.
func update(a State, w *model.Assignment) State {
	a.Job = w.Job
	a.Task = w.Task
	a.Slot = w.Slot
	a.Version = w.Version
	a.TokenIndex = w.TokenIndex
	a.Ports, a.Devices = w.Ports, w.Devices
	return a
}

// renumber advances the status's sequence number past seq, the last number that the servers have seen. Otherwise, the
// servers would reject the status.
func renumber(a State, seq uint64) State {
	if a.Status.Seq <= seq {
		a.Status.Seq = seq + 1
	}
	a.Acked = 0
	return a
}

// applyDirective applies the servers' decision to keep or stop an allocation.
func applyDirective(a State, v model.Directive, p *Policy, now time.Time) State {
	if a.Stage == StageTerminal {
		return a
	}
	switch v {
	case model.DirectiveRun:
		a.Orphan = false
	case model.DirectiveHold:
		a.Orphan = true
	// There is no shutdown delay, because the servers may already have assigned the resources to other instances.
	case model.DirectiveStop:
		a.stopNow(reason.Stopped.New())
	case model.DirectiveShutdown:
		a.stopGracefully(p, reason.Stopped.New(), now)
	default:
		a.Orphan = true
		a.requestStop(reason.Unknown.New())
	}
	return a
}

// IsOrphan reports whether the allocation has not ended yet, although the servers don't know it.
func (a *State) IsOrphan() bool { return a.Orphan && !a.Ended() }
