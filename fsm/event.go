package fsm

import (
	"cube/api"
	"cube/api/reason"
	"cube/internal/model"
)

// emit adds an event for the current log entry.
func (s *state) emit(e model.Event) {
	e.Index, e.At = s.index, s.now
	e.Detail = reason.Limit(e.Detail, maxEventDetail)
	s.events = append(s.events, e)
}

const maxEventDetail = 300 // maximum size of an event's reason, in bytes

// userOf returns the name of the user who made a change. It returns "" for leader loops and nodes.
func userOf(who string) string {
	if api.IsLoopAuthor(who) || api.IsNodeAuthor(who) {
		return ""
	}
	return who
}

// eventOf builds an event for the given allocation.
func (s *state) eventOf(t model.EventType, a *allocation, detail api.Reason) model.Event {
	return model.Event{Type: t, Job: s.names[a.job], Task: s.names[a.task], Slot: a.slot, Version: uint64(a.version),
		Node: s.names[a.node], Allocation: a.id, Detail: detail}
}

// emitPlaced emits a placement event. It must be called right after state.place, because it assumes that the allocation
// has the latest ID.
func (s *state) emitPlaced(j *job, e *api.Evaluation, p *model.Placement) {
	event := model.Event{Type: model.EventPlaced, Job: j.name, Task: p.Task, Slot: p.Slot, Version: p.Version,
		Node:       p.Node,
		Allocation: api.MakeID(s.epoch, s.counter)}
	if e != nil {
		event.Evaluation, event.Cause, event.By, event.Detail = e.ID, e.Cause, e.By, s.causeDetail(e)
	}
	if cause, detail := s.causeOf(e, p); cause != "" {
		// Prefer the cause inferred from the replaced allocation, since it is more specific than the evaluation's
		// cause.
		event.Cause = cause
		event.By = ""
		event.Detail = detail
	}
	s.emit(event)
}

// causeOf infers the cause of a placement from the allocation being replaced, which may be failed or outdated. It
// returns "" if no cause can be inferred.
func (s *state) causeOf(e *api.Evaluation, p *model.Placement) (cause string, detail api.Reason) {
	last, ok := s.allocations.get(p.Replaces)
	if !ok {
		return "", ""
	}
	row := model.AllocationRow{
		Version:      uint64(last.version),
		Phase:        last.phase,
		Node:         s.names[last.node],
		Disconnected: s.isDisconnected(&last),
	}
	switch {
	case row.Phase == api.PhaseFailed && row.Version == p.Version:
		n, _ := s.nodes.get(row.Node)
		return api.CauseAllocEnded, last.failure.Reason(n.node.Name)
	case last.failure == model.FailureImageDenied && row.Version == p.Version:
		n, _ := s.nodes.get(row.Node)
		return api.CauseDenied, reason.DeniedOn.New(n.node.Name)
	case e != nil && model.EvaluationUnrelatedTo(e, &row, p.Version):
		return api.CauseUpdate, ""
	}
	return "", ""
}

// causeDetail returns details of an evaluation's cause: which node went down, what happened to the deployment, or who
// is draining the node and why.
func (s *state) causeDetail(e *api.Evaluation) api.Reason {
	switch e.Cause {
	case api.CauseNodeDown:
		n, ok := s.nodes.get(e.Node)
		if !ok {
			return ""
		}
		if n.node.EngineLost() {
			return whyLost(n.node)
		}
		return reason.NodeDown.New(n.node.Name, "")
	case api.CauseDeployment:
		return s.deployments.Newest(e.Job).Change()
	case api.CauseDrain:
		if n, ok := s.nodes.get(e.Node); ok && n.node.Drain != nil {
			return n.node.Drain.Reason(n.node.Name)
		}
	}
	return ""
}

func (s *state) emitStopping(e *api.Evaluation, stop model.Stop) {
	a, _ := s.allocations.get(stop.Allocation)
	event := s.eventOf(model.EventStopping, &a, stop.Reason)
	if e != nil {
		event.Evaluation, event.Cause = e.ID, e.Cause
	}
	s.emit(event)
}

// emitPreempted emits an event for an allocation that is being preempted by a higher-priority job.
func (s *state) emitPreempted(x model.Preemption) {
	a, _ := s.allocations.get(x.Allocation)
	event := s.eventOf(model.EventStopping, &a, x.Reason)
	event.Cause = api.CausePreempted
	s.emit(event)
}

// emitReplaceRequested reports that a user asked Cube to replace an instance.
func (s *state) emitReplaceRequested(a *allocation) {
	e := s.eventOf(model.EventStopRequested, a, "")
	e.By = s.by
	s.emit(e)
}

// emitKilled emits an event if a status message reports a kill that the previous message did not.
func (s *state) emitKilled(a *allocation, before, message api.Reason) {
	kill := reason.Only(message, reason.Killed)
	if kill == "" || kill == reason.Only(before, reason.Killed) {
		return
	}
	// The event omits the number of kills, so that the timeline can merge repeated kills into one entry.
	if _, cause, ok := reason.Killed.Parse(kill); ok {
		s.emit(s.eventOf(model.EventKilled, a, cause))
	}
}

// emitStatus emits the events for a status update. Redundant events are suppressed: there is no health event for an
// instance that starts out healthy, and no start event after a restart.
func (s *state) emitStatus(old, a *allocation, message api.Reason) {
	if a.restarts > old.restarts {
		e := s.eventOf(model.EventRestarted, a, reason.Without(endReason(a, message), reason.Restart))
		e.Times = a.restarts - old.restarts
		s.emit(e)
	}
	started := a.phase == api.PhaseRunning && old.phase != api.PhaseRunning && a.restarts == 0
	if started {
		s.emit(s.eventOf(model.EventStarted, a, ""))
	} else if !a.live() {
		s.emitEnded(a, message)
	}
	if a.health == old.health {
		return
	}
	switch {
	case a.health == api.HealthUnhealthy:
		s.emit(s.eventOf(model.EventUnhealthy, a, message))
	case a.health == api.HealthHealthy && !started:
		s.emit(s.eventOf(model.EventHealthy, a, ""))
	}
}

// emitEnded emits the event for an allocation that has become terminal.
func (s *state) emitEnded(a *allocation, message api.Reason) {
	switch {
	case a.desired == api.DesiredStop:
		s.emit(s.eventOf(model.EventTerminated, a, ""))
	case a.phase == api.PhaseComplete:
		s.emit(s.eventOf(model.EventCompleted, a, message))
	default:
		s.emit(s.eventOf(model.EventFailed, a, message))
	}
}

// endReason describes why an instance terminated. It prefers the client's message, which is more specific than the exit
// code.
func endReason(a *allocation, message api.Reason) api.Reason {
	if message != "" {
		return message
	}
	exited := a.exit != 0 || a.signal != 0 || a.failure == model.FailureExit
	if a.live() && !exited {
		// A start failed, but a later report has replaced the one that said why.
		return reason.CauseUnseen.New()
	}
	return reason.Exit.New(int(a.exit), int(a.signal))
}

// emitEvaluated emits an event when an evaluation is closed or fails to place some instances.
func (s *state) emitEvaluated(old, e *api.Evaluation) {
	event := model.Event{Type: model.EventUnplaced, Job: e.Job, Version: e.JobVersion, Evaluation: e.ID,
		Detail: e.Message}
	switch {
	case e.Status == api.EvalFailed:
		s.emit(event)
	case len(e.Explanations) > 0 && e.Message != old.Message:
		if f := e.Explanations[0].Filters; len(f) > 0 {
			event.Detail = reason.Join(e.Message, f[0].Reason())
		}
		s.emit(event)
	}
	if !e.Status.Open() {
		event.Type, event.Detail = model.EventEvaluated, reason.Evaluation.New(string(e.Status))
		s.emit(event)
	}
}

// emitDeployment emits an event when a deployment starts or changes status. The first argument is the deployment's
// previous state, or nil if it is new.
func (s *state) emitDeployment(before, d *model.Deployment) {
	sameStatus := before != nil && before.Status == d.Status
	if sameStatus && numPromoted(before) == numPromoted(d) {
		return
	}
	change := model.DeploymentReplaced
	switch {
	case before == nil:
		change = model.DeploymentStarted
	case d.Status == before.Status:
		change = model.DeploymentPromoted
	case d.Status == api.DeploymentRunning:
		change = model.DeploymentResumed
	case d.Status == api.DeploymentPaused:
		change = model.DeploymentPausedNow
	case d.Status == api.DeploymentSuccessful:
		change = model.DeploymentSucceeded
	case d.Status == api.DeploymentFailed, d.Status == api.DeploymentReverted:
		change = model.DeploymentFailedNow
	}
	what := []api.Reason{reason.Deployment.New(d.Version, string(change)), d.Reason}
	if d.Status == api.DeploymentReverted {
		what = append(what, reason.Superseded.New(d.RevertedTo))
	}
	s.emit(model.Event{Type: model.EventDeployment, Job: d.Job, Version: d.Version, By: userOf(d.By),
		Detail: reason.Join(what...)})
	s.queueDeploymentChange(change, d)
}

// drainEvent returns an event that describes how a node's drain has changed.
func (s *state) drainEvent(n *api.Node) model.Event {
	e := model.Event{Node: n.ID, By: s.by}
	switch {
	case n.Drain.Active() && n.Drain.Stage == api.DrainForced:
		e.Type, e.Detail = model.EventDraining, reason.DrainDeadline.New()
	case n.Drain.Active():
		e.Type, e.Detail = model.EventDraining, reason.FromText(n.Drain.Message)
	case n.Drain != nil:
		e.Type = model.EventDrained
	case n.Ineligible:
		e.Type, e.Detail = model.EventIneligible, reason.DrainCancelled.New()
	default:
		e.Type, e.Detail = model.EventEligible, reason.DrainCancelled.New()
	}
	return e
}
