package fsm

import (
	"cube/api"
	"cube/api/reason"
	"cube/internal/model"
)

// desiredState specifies whether an allocation should run, and how it should stop.
type desiredState struct {
	desired           api.Desired
	skipShutdownDelay bool // stop without waiting for the task's shutdown delay
}

// StopAllocation asks the scheduler to stop an allocation and, if the job still needs the instance, to place a
// replacement. If NoShutdownDelay is set, the task's ShutdownDelay is skipped.
type StopAllocation struct {
	ID              api.ID
	NoShutdownDelay bool `json:",omitempty"`
}

// apply creates an evaluation instead of stopping the allocation directly. This lets the scheduler plan a
// replacement first.
func (b *StopAllocation) apply(s *state, _ string) Result {
	a, ok := s.allocations.get(b.ID)
	if !ok {
		return refused(s.index, api.Errorf(api.CodeNotFound, "allocation %s not found", s.text.Format(b.ID)))
	}
	if !a.live() {
		return refused(s.index, api.Errorf(api.CodeConflict, "allocation %s has already terminated (%s)",
			s.text.Format(b.ID), a.phase))
	}
	j := s.jobs.get(s.names[a.job])
	if j.runsOnce(&a) {
		return refused(s.index, api.Errorf(api.CodeConflict, "the instances of a scheduled run are not replaced. To end the run, run 'cube task stop %s'. To start it again, run 'cube task restart %[1]s'", j.name))
	}
	s.emitReplaceRequested(&a)
	r := s.done()
	if b.NoShutdownDelay && !a.skipShutdownDelay {
		s.skipShutdownDelay(j, a)
	}
	r.Evaluation = s.evaluate(j, api.CauseAllocStop, "", []api.ID{b.ID})
	return r
}

func (s *state) stillToStop(ids []api.ID) []api.ID {
	var out []api.ID
	for _, id := range ids {
		if a, ok := s.allocations.get(id); ok && a.wanted() {
			out = append(out, id)
		}
	}
	return out
}

// stop sets an allocation's desired state to stop. It returns false if there was nothing to change. If the node is
// down, no client can stop the allocation, so it is immediately marked as lost, which frees its slot.
func (s *state) stop(j *job, stop model.Stop) bool {
	old, ok := s.allocations.get(stop.Allocation)
	if !ok || old.job != j.handle || !old.wanted() {
		return false
	}
	text := s.messages(old.id)
	text.reason = reason.Limit(stop.Reason, api.MaxStatusMessage)
	s.setMessages(text)
	a := old
	a.desired = api.DesiredStop
	a.skipShutdownDelay = a.skipShutdownDelay || j.current().SkipShutdownDelay
	s.change(j, old, a)
	if n, _ := s.nodes.get(s.names[a.node]); n.node.Status == api.NodeDown || s.stranded(&a) {
		a, _ = s.allocations.get(a.id)
		s.markLost(j, a, whyLost(n.node))
	}
	return true
}

// skipDelayOfStopping skips the shutdown delay for instances that are already stopping. For all other instances, the
// delay is skipped when the scheduler stops them.
func (s *state) skipDelayOfStopping(j *job) {
	var leaving []allocation
	s.eachOfJob(j.handle, func(a allocation) bool {
		stopping := a.live() && a.desired == api.DesiredStop
		if stopping && !a.skipShutdownDelay {
			leaving = append(leaving, a)
		}
		return true
	})
	for _, a := range leaving {
		s.skipShutdownDelay(j, a)
	}
}

// skipShutdownDelay makes an allocation stop without waiting for its task's shutdown delay.
func (s *state) skipShutdownDelay(j *job, old allocation) {
	a := old
	a.skipShutdownDelay = true
	s.change(j, old, a)
}

// StopJob stops all instances of a job. If NoShutdownDelay is set, ShutdownDelay is skipped, even for instances that
// are already stopping.
type StopJob struct {
	Name            string
	NoShutdownDelay bool `json:",omitempty"`
}

func (b *StopJob) apply(s *state, who string) Result { return s.stopJob(b, who) }

func (s *state) stopJob(b *StopJob, who string) Result {
	row := s.jobs.get(b.Name)
	old := row.current()
	if old == nil {
		return refused(s.index, noJob(b.Name))
	}
	r := s.done()
	dropsDelay := b.NoShutdownDelay && !old.SkipShutdownDelay
	if old.Stopped && !dropsDelay {
		r.Evaluation = s.counters(row.handle).open
		return r
	}
	stopped := *old
	stopped.Stopped = true
	stopped.StoppedBy = s.by
	stopped.SkipShutdownDelay = b.NoShutdownDelay
	stopped.ModifyIndex = s.index
	next := s.replaceVersion(row, 0, &stopped)
	if stopped.SkipShutdownDelay {
		s.skipDelayOfStopping(next)
	}
	s.emit(model.Event{Type: model.EventStopped, Job: next.name, Version: stopped.Version, By: s.by})
	s.queueOfflineSites(old, &stopped)
	s.cancelDeployment(b.Name, reason.JobStopped.New(), who)
	s.stopReleases(b.Name, false)
	r.Evaluation = s.evaluate(next, api.CauseStop, "", nil)
	return r
}
