// Package balance implements the state transitions for a rebalance as pure functions. The state machine calls them with
// the current instance states and stores the result.
package balance

import (
	"slices"
	"time"

	"cube/api"
	"cube/api/reason"
	"cube/internal/model"
)

// State is the current state of an instance that is being moved.
type State struct {
	Running        bool          // the instance is live and not stopping
	Blocked        api.Reason    // why the instance cannot be moved right now; "" if it can
	Ended          bool          // the instance is terminal
	HasReplacement bool          // the instance has a live replacement
	OnTarget       bool          // the replacement is on the target node
	Failed         api.Reason    // reason a replacement failed during this move; "" if none failed
	Evaluated      bool          // the scheduler has evaluated the job since the move began
	Deadline       time.Duration // time allowed for the replacement to become healthy
	ProgressAt     int64         // of the replacement; see model.AllocationRow
	Target         string        // name of the target node
	TargetUnready  bool          // the target node does not accept new instances
}

// healthyBy returns when the move is undone unless the replacement is healthy.
func (f State) healthyBy(m *model.Move) time.Time {
	if at := time.Unix(0, f.ProgressAt).UTC(); at.After(m.BegunAt) {
		return at.Add(f.Deadline)
	}
	return m.BegunAt.Add(f.Deadline)
}

// Request is a request to start a rebalance. Each move's Stage field is ignored.
type Request struct {
	Budget api.RebalanceBudget
	Moves  []model.Move
}

// Begin starts a rebalance with the given moves. The first argument is the previous rebalance, which must no longer be
// in progress.
func Begin(last *model.Rebalance, o *Request, by string, now time.Time) (*model.Rebalance, error) {
	if last.Active() {
		return nil, api.Errorf(api.CodeConflict,
			"a rebalance is already in progress. Run 'cube rebalance -status' to view it or 'cube rebalance -cancel' to cancel it")
	}
	if err := o.Budget.Check(); err != nil {
		return nil, err
	}
	if n := len(o.Moves); n == 0 || n > api.MaxRebalanceMoves {
		return nil, api.Errorf(api.CodeInvalid, "a rebalance must have between 1 and %d moves, got %d",
			api.MaxRebalanceMoves, n)
	}
	r := &model.Rebalance{Stage: api.RebalanceMoving, By: by, StartedAt: now, Budget: o.Budget,
		Moves: slices.Clone(o.Moves)}
	for i := range r.Moves {
		r.Moves[i].Stage = api.MoveWaiting
	}
	return r, nil
}

// Cancel cancels all pending moves. Moves already in progress are allowed to finish.
func Cancel(r *model.Rebalance, now time.Time) (*model.Rebalance, error) {
	if !r.Active() {
		return nil, api.Errorf(api.CodeConflict, "no rebalance is in progress")
	}
	s := step{next: *r, now: now}
	s.next.Stage, s.next.Moves = api.RebalanceCancelled, slices.Clone(r.Moves)
	for i := range s.next.Moves {
		if m := &s.next.Moves[i]; m.Stage == api.MoveWaiting {
			s.drop(m, reason.MoveCancelled.New())
		}
	}
	s.finishIfDone()
	return &s.next, nil
}

// Step advances a rebalance: it updates the moves in progress and starts new ones as the budget allows. It returns the
// updated rebalance and the indexes of the moves whose jobs need an evaluation, or nil if nothing changed.
//
// A move waits for any instances that are leaving its target node, since it may need the resources they free up. Once a
// move fails, no further instances are moved to the same target node.
func Step(r *model.Rebalance, stateOf func(*model.Move) State, now time.Time) (next *model.Rebalance, evaluate []int) {
	if !r.Active() {
		return nil, nil
	}
	s := step{next: *r, now: now, state: stateOf, failed: map[string]bool{}}
	s.next.Moves = slices.Clone(r.Moves)
	for i := range s.next.Moves {
		if s.advance(&s.next.Moves[i]) {
			evaluate = append(evaluate, i)
		}
	}
	evaluate = append(evaluate, s.begin()...)
	s.finishIfDone()
	if !s.changed {
		return nil, nil
	}
	return &s.next, evaluate
}

// Next returns the next time Step must be called, either because a deadline expires or because the budget allows
// another move. It returns the zero time if no timer is needed.
func Next(r *model.Rebalance, stateOf func(*model.Move) State) (at time.Time) {
	if !r.Active() {
		return at
	}
	earlier := func(t time.Time) {
		if at.IsZero() || t.Before(at) {
			at = t
		}
	}
	waits := slices.ContainsFunc(r.Moves, func(m model.Move) bool { return m.Stage == api.MoveWaiting })
	var begun []time.Time
	for i := range r.Moves {
		m := &r.Moves[i]
		if m.Stage == api.MoveActive {
			earlier(stateOf(m).healthyBy(m))
		}
		if !m.BegunAt.IsZero() {
			begun = append(begun, m.BegunAt)
		}
	}
	if waits && r.Budget.Per > 0 {
		// The budget allows MaxMoves moves per time window. Another move can start once the oldest of the last MaxMoves
		// moves drops out of the window.
		slices.SortFunc(begun, func(a, b time.Time) int { return b.Compare(a) })
		if n := len(begun); n > 0 {
			earlier(begun[min(n, r.Budget.MaxMoves)-1].Add(r.Budget.Per))
		}
	}
	return at
}

// step holds the state for a single call to Step or Cancel.
type step struct {
	next    model.Rebalance
	now     time.Time
	state   func(*model.Move) State
	failed  map[string]bool // target nodes of failed moves
	changed bool
}

func (s *step) drop(m *model.Move, why api.Reason) {
	m.Stage = api.MoveDropped
	m.Reason = why
	m.EndedAt = s.now
	s.changed = true
}

// advance updates a move that has already started. It reports whether the move's job needs to be evaluated.
func (s *step) advance(m *model.Move) (evaluate bool) {
	if m.InProgress() {
		evaluate = s.update(m)
	}
	droppedMidway := m.Stage == api.MoveDropped && !m.BegunAt.IsZero()
	if m.Stage == api.MoveUndone || droppedMidway {
		s.failed[m.To] = true
	}
	return evaluate
}

// update updates a move in progress based on the state of its instance and the replacement.
func (s *step) update(m *model.Move) (evaluate bool) {
	f := s.state(m)
	switch {
	case f.Ended && f.OnTarget:
		m.Stage = api.MoveDone
		m.EndedAt = s.now
		s.changed = true
	case !f.Running && f.OnTarget:
		return false // Wait until the instance has stopped.
	case !f.Running:
		s.drop(m, reason.MoveEnded.New())
	case m.Stage == api.MoveUndone:
		if !f.HasReplacement {
			s.drop(m, m.Reason)
		}
	case f.OnTarget:
		if !s.now.Before(f.healthyBy(m)) {
			m.Stage, m.Reason = api.MoveUndone, reason.MoveLate.New(f.Target, f.Deadline)
			s.changed, evaluate = true, true
		}
	case f.HasReplacement:
		s.drop(m, reason.BeingReplaced.New())
	case f.Failed != "":
		s.drop(m, reason.MoveFailed.New(f.Target, f.Failed))
	case f.Evaluated:
		s.drop(m, reason.MoveNoRoom.New(f.Target))
	}
	return evaluate
}

// begin starts as many moves as the budget allows.
func (s *step) begin() (begun []int) {
	active, recent := 0, 0
	for i := range s.next.Moves {
		m := &s.next.Moves[i]
		if m.InProgress() {
			active++
		}
		if !m.BegunAt.IsZero() && m.BegunAt.Add(s.next.Budget.Per).After(s.now) {
			recent++
		}
	}
	for i := range s.next.Moves {
		m := &s.next.Moves[i]
		if m.Stage != api.MoveWaiting {
			continue
		}
		f := s.state(m)
		if s.failed[m.To] {
			s.drop(m, reason.MoveFailedBefore.New(f.Target))
			continue
		}
		if active >= s.next.Budget.MaxMoves || recent >= s.next.Budget.MaxMoves {
			return begun
		}
		// An earlier move may have to make room on the target first.
		leavesTarget := func(o model.Move) bool { return !o.Stage.Terminal() && o.From == m.To }
		switch {
		case f.Ended || !f.Running:
			s.drop(m, reason.MoveEnded.New())
		case f.Blocked != "":
			s.drop(m, f.Blocked)
		case f.TargetUnready:
			s.drop(m, reason.MoveClosed.New(f.Target))
		case !slices.ContainsFunc(s.next.Moves[:i], leavesTarget):
			m.Stage = api.MoveActive
			m.BegunAt = s.now
			s.changed = true
			active, recent = active+1, recent+1
			begun = append(begun, i)
		}
	}
	return begun
}

// finishIfDone marks the rebalance as finished once all of its moves are done.
func (s *step) finishIfDone() {
	if slices.ContainsFunc(s.next.Moves, func(m model.Move) bool { return !m.Stage.Terminal() }) {
		return
	}
	if s.next.Stage == api.RebalanceMoving {
		s.next.Stage = api.RebalanceComplete
	}
	s.next.EndedAt, s.changed = s.now, true
}
