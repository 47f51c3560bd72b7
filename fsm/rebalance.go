package fsm

import (
	"time"

	"cube/api"
	"cube/api/reason"
	"cube/fsm/balance"
	"cube/internal/model"
)

// Rebalance starts or cancels a rebalance. If neither Begin nor Cancel is set, it advances the active rebalance based
// on the current time and instance state.
type Rebalance struct {
	Begin  *balance.Request `json:",omitempty"`
	Cancel bool             `json:",omitempty"`
}

// apply updates the current rebalance and evaluates the jobs whose instances are due to move.
func (b *Rebalance) apply(s *state, who string) Result {
	var next *model.Rebalance
	var err error
	var toEvaluate []int
	switch {
	case b.Begin != nil:
		next, err = balance.Begin(s.nodes.rebalance, b.Begin, userOf(who), s.time())
	case b.Cancel:
		next, err = balance.Cancel(s.nodes.rebalance, s.time())
	default:
		next, toEvaluate = balance.Step(s.nodes.rebalance, s.moveState, s.time())
	}
	switch {
	case err != nil:
		return refused(s.index, err)
	case next == nil:
		return s.done()
	}
	s.nodes.rebalance = next
	s.touch(WatchKey{Table: TableRebalance})
	s.by = userOf(next.By) // attribute the events to the user who started the rebalance
	for _, i := range toEvaluate {
		m := &next.Moves[i]
		if m.Stage == api.MoveActive {
			m.Begun = s.index
		}
		if j := s.jobs.get(m.Job); !s.fullyStopped(j) {
			s.evaluate(j, api.CauseRebalance, m.To, nil)
		}
	}
	return s.done()
}

// moveState returns the current state of the instance being moved.
func (t *tables) moveState(m *model.Move) (f balance.State) {
	f.Target = m.To
	f.Deadline = api.DefaultHealthyDeadline
	f.TargetUnready = true
	if n, ok := t.nodes.get(m.To); ok {
		f.Target, f.TargetUnready = n.node.Name, !n.node.Ready()
	}
	a, ok := t.allocations.get(m.Allocation)
	j := t.jobs.get(m.Job)
	current := j.current()
	if !ok || current == nil || current.Task(m.Task) == nil {
		f.Ended = true
		return f
	}
	f.Running, f.Ended = a.wanted() && !current.Stopped, !a.live()
	_, f.Deadline = current.Task(m.Task).MigrateTimes()
	e := t.evaluations.get(t.counters(j.handle).open)
	f.Evaluated = e == nil || (e.Status != api.EvalPending && e.SeenIndex >= m.Begun)
	for _, other := range t.allocations.ofSlot(a.job, a.task, a.slot) {
		if other.replaces != a.id || other.desired == api.DesiredStop {
			continue
		}
		switch {
		case other.live():
			f.HasReplacement, f.OnTarget = true, t.names[other.node] == m.To
			f.ProgressAt = other.progressAt
		case other.create > m.Begun:
			f.Failed = endReason(&other, t.messages(other.id).message)
		}
	}
	f.Blocked = t.cannotMove(&a, current)
	if f.HasReplacement {
		f.Blocked = reason.BeingReplaced.New()
	}
	return f
}

// cannotMove returns the reason, if any, that the instance cannot be moved right now.
func (t *tables) cannotMove(a *allocation, current *api.Job) api.Reason {
	d := t.deployments.Newest(current.Name)
	switch {
	case d != nil && d.Status.Active():
		return reason.JobUpdating.New()
	case uint64(a.version) != current.Version:
		return reason.OldVersion.New()
	case t.isDisconnected(a):
		return reason.DisconnectedNode.New()
	case a.health != api.HealthHealthy:
		return reason.NotHealthy.New()
	}
	return ""
}

// Rebalancing returns the active rebalance, or nil if there is none.
func (s *Snapshot) Rebalancing() *model.Rebalance {
	if r := s.nodes.rebalance; r.Active() {
		return r
	}
	return nil
}

// LatestRebalance returns the most recent rebalance, whether active or finished, or nil if none has been started.
func (s *Snapshot) LatestRebalance() *model.Rebalance { return s.nodes.rebalance }

// RebalanceDue reports whether the active rebalance can advance at the given time, in Unix nanoseconds. If so, the
// leader commits a Rebalance command. Otherwise, the second result is the time to check again, or 0 if no timer is
// needed.
func (s *Snapshot) RebalanceDue(now int64) (due bool, next int64) {
	if step, _ := balance.Step(s.nodes.rebalance, s.moveState, time.Unix(0, now)); step != nil {
		return true, 0
	}
	if at := balance.Next(s.nodes.rebalance, s.moveState); !at.IsZero() {
		next = at.UnixNano()
	}
	return false, next
}

func (t *nodeTables) persistRebalance(k *snapshotWriter) {
	if t.rebalance != nil {
		k.json(t.rebalance)
		k.row()
	}
}

func (s *state) restoreRebalance(r *reader) {
	row := &model.Rebalance{}
	r.json(row)
	if r.Err != nil {
		return
	}
	if s.nodes.rebalance != nil {
		r.Fail("the snapshot contains more than one rebalance")
		return
	}
	s.nodes.rebalance = row
}
