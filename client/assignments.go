package client

import (
	"time"

	"cube/api"
)

// action is the client's response to an assignment.
type action uint8

const (
	actionCreate  action = iota // create and run a new allocation
	actionRefuse                // The allocation was stopped before it could start, so report it as terminal.
	actionStop                  // stop the allocation
	actionUpdate                // update the running instance's job version in place
	actionRestart               // start a new run, because the servers have a higher restart count
	actionReport                // resend the latest status because the servers don't have it
)

// change is a single difference between the servers' assignments and the client's allocations.
type change struct {
	Do         action
	Assignment *api.Assignment
	Reason     api.Reason // reason for the final status; only set with actionStop
}

// diff compares the servers' assignments with the client's allocations. It ignores allocations that have no matching
// assignment, so an instance is never stopped just because its assignment is missing.
func diff(assigned []api.Assignment, known func(api.ID) *allocation) []change {
	var changes []change
	for i := range assigned {
		w := &assigned[i]
		a := known(w.ID)
		add := func(do action, reason api.Reason) {
			changes = append(changes, change{Do: do, Assignment: w, Reason: reason})
		}
		switch {
		case a == nil && w.Phase.Terminal():
		case a == nil && w.Desired == api.DesiredStop:
			add(actionRefuse, "")
		case a == nil:
			add(actionCreate, "")
		case a.Stage == stageTerminal && !w.Phase.Terminal():
			add(actionReport, "")
		case a.Stage == stageTerminal:
		case w.Phase.Terminal():
			add(actionStop, api.NewReason(api.ReasonEndedElsewhere, w.Phase))
		case w.Desired == api.DesiredStop:
			// Resend the status before stopping. This advances our sequence number past the servers' sequence number,
			// so they will accept subsequent updates.
			if serversMissStatus(w, a) {
				add(actionReport, "")
			}
			add(actionStop, api.NewReason(api.ReasonStopped))
		case w.Restarts > a.Status.Restarts && a.Stage != stageUnknown && a.Stage != stageCleanup:
			add(actionRestart, "")
		default:
			if w.Version != a.Version || a.Driver == "" {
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
func serversMissStatus(w *api.Assignment, a *allocation) bool {
	if w.Seq == a.Status.Seq {
		return w.Restarts != a.Status.Restarts || w.Phase != a.Status.Phase
	}
	return w.Seq > a.Status.Seq || w.Seq < a.Acked
}

// newAllocation creates the allocation for a new assignment, starting from the status that the servers last saw. It
// begins in stageUnknown because the driver may already have an instance for it.
func newAllocation(w *api.Assignment) allocation {
	return allocation{
		ID: w.ID, Stage: stageUnknown,
		assigned: assigned{
			Job: w.Job, Task: w.Task, Slot: w.Slot, Version: w.Version, Ports: w.Ports, Devices: w.Devices,
			Moved: w.Moved, Previous: w.Previous, HadVolumes: w.HadVolumes,
		},
		Status: api.AllocationStatus{ID: w.ID, Seq: w.Seq, Restarts: w.Restarts, Phase: w.Phase},
	}
}

// apply makes a change that Diff has found. If it returns true, the caller must report the status even if it is the
// same as before.
func (a *allocation) apply(c change, p *policy, now time.Time) (resend bool) {
	w := c.Assignment
	switch c.Do {
	case actionRefuse:
		if w.Seq == 0 {
			// This node has never reported the allocation, so it was never started. Don't wait for the driver to list
			// its instances, since an unresponsive engine would block the job. If an instance does turn up later, it is
			// removed.
			a.Stage = stagePending
		}
		a.requestStop(api.NewReason(api.ReasonNeverStarted))
	case actionStop:
		if w.SkipShutdownDelay {
			a.stopNow(c.Reason)
		} else if w.SkipDrain {
			a.stopAfter(p.shutdownDelay(), c.Reason, now)
		} else {
			a.stopGracefully(p, c.Reason, now)
		}
	case actionUpdate:
		*a = update(*a, w)
	case actionRestart:
		*a = newerRun(*a, w)
	case actionReport:
		*a = renumber(*a, w.Seq)
	}
	return c.Do == actionReport
}

// newerRun retires the current instance and schedules a new one, bumping the restart count past the value recorded by
// the servers.
func newerRun(a allocation, w *api.Assignment) allocation {
	a.retire()
	a.Stage = stagePending
	a.Exit = nil
	a.Due = time.Time{}
	a.Status.Seq = max(a.Status.Seq, w.Seq)
	a.setStatus(func(s *api.AllocationStatus) {
		s.Restarts, s.Phase = w.Restarts+1, api.PhasePending
		s.Message = api.NewReason(api.ReasonLaterRun)
	})
	return a
}

// update applies assignment w to the allocation, copying only the fields that can be updated in place.
func update(a allocation, w *api.Assignment) allocation {
	a.Job = w.Job
	a.Task = w.Task
	a.Slot = w.Slot
	a.Version = w.Version
	a.Ports, a.Devices = w.Ports, w.Devices
	return a
}

// renumber advances the status's sequence number past seq, the last number that the servers have seen. Otherwise, the
// servers would reject the status.
func renumber(a allocation, seq uint64) allocation {
	if a.Status.Seq <= seq {
		a.Status.Seq = seq + 1
	}
	a.Acked = 0
	return a
}

// applyAssignments applies the assignments and job specs returned by a poll.
func (r *runner) applyAssignments(assignments []api.Assignment, specs []api.JobSpec) {
	arrived := make(map[string]bool, len(specs))
	for i := range specs {
		r.addSpec(&specs[i])
		arrived[specs[i].Job] = true
	}
	for _, c := range diff(assignments, func(id api.ID) *allocation { return r.allocs[id] }) {
		r.apply(c)
	}
	if len(specs) == 0 {
		return
	}
	for _, a := range r.allocs {
		if !arrived[a.Job] {
			continue
		}
		switch a.Stage {
		case stageExited, stagePending, stageCleanup:
			r.handle(a, evJobArrived{})
		case stageRunning:
			if len(a.Hooks) > 0 {
				r.handle(a, evJobArrived{})
			}
			r.markDirty(a) // start the new version's checks
		}
	}
	r.forgetSpecs()
}

func (r *runner) apply(c change) {
	w := c.Assignment
	a := r.allocs[w.ID]
	if a == nil {
		added := newAllocation(w)
		a = &added
		r.allocs[w.ID] = a
	}
	r.fillFromSpec(a)
	seq := a.Status.Seq
	now := time.Now()
	if resend := a.apply(c, r.policy(a), now); resend {
		r.out.put(a.Status, now)
	}
	r.fillFromSpec(a) // the job version may have changed
	if a.Stage == stageUnknown && r.driverListed(a) {
		a.reattach(a.Driver, nil, r.policy, time.Now())
	}
	r.changed(a, seq)
}

// fillFromSpec sets the allocation's driver from the job spec. It also shares the spec's strings to save memory on
// nodes with many instances.
func (r *runner) fillFromSpec(a *allocation) {
	sp := r.spec(a)
	if t := sp.task(a.Task); t != nil {
		a.Job = sp.job.Name
		a.Task = t.Name
		a.Driver = t.Driver
	}
}
