package lifecycle

import (
	"time"

	"cube/agent/server/workloads/rebalance"
	"cube/api"
	"cube/fsm"
	"cube/fsm/balance"
)

// Rebalances move instances to where the scheduler would place them now.

// rebalance starts or cancels a rebalance.
func (w *world) rebalance() {
	if w.pick("cancel", 5) == 0 {
		w.note("alice cancels the rebalance")
		w.propose("alice", &fsm.Rebalance{Cancel: true}, nil)
		return
	}
	w.move(api.RebalanceBudget{MaxMoves: 1 + w.pick("max_moves", 3),
		Per: time.Duration(w.pick("per", 3)) * 5 * time.Minute, MinGain: 1})
}

// move starts a rebalance with the given budget. It returns false if there is nothing to move.
func (w *world) move(b api.RebalanceBudget) bool {
	s := w.m.Snapshot()
	_, moves := rebalance.Plan(s, b, w.options())
	for _, m := range moves {
		row, _ := s.Row(m.Allocation)
		t := s.Job(m.Job).Task(m.Task)
		if row.Health != api.HealthHealthy || row.Disconnected || len(t.Volumes) > 0 ||
			t.Migrate.Order == api.OrderStopFirst || !s.Node(m.To).Ready() {
			w.fatalf("%s[%d] #%d must not move to %s: %s, %+v", m.Task, m.Slot, m.Allocation, m.To, row.Health, t)
		}
	}
	if len(moves) == 0 {
		return false
	}
	w.note("alice rebalances: %d moves, %+v", len(moves), b)
	w.propose("alice", &fsm.Rebalance{Begin: &balance.Request{Budget: b, Moves: moves}}, nil)
	return true
}

// balances is the leader's loop that continues a rebalance.
func (w *world) balances() bool {
	l := w.leader
	if due, _ := w.m.Snapshot().RebalanceDue(w.at.UnixNano()); !due || l.balancing {
		return false
	}
	l.balancing = true
	w.propose("leader/balancer", &fsm.Rebalance{}, func(fsm.Result, bool) { l.balancing = false })
	return true
}

// checkMoves checks that a rebalance stays within its budget.
func (w *world) checkMoves(s *fsm.Snapshot) {
	r := s.Rebalancing()
	if r == nil {
		return
	}
	under, recent := 0, 0
	for i := range r.Moves {
		m := &r.Moves[i]
		if m.InProgress() {
			under++
		}
		if !m.BegunAt.IsZero() && m.BegunAt.Add(r.Budget.Per).After(time.Unix(0, s.Now())) {
			recent++
		}
	}
	if under > r.Budget.MaxMoves || recent > r.Budget.MaxMoves {
		w.fatalf("%d open moves, %d recent ones, but the budget is %+v", under, recent, r.Budget)
	}
}

// rebalanceFully rebalances a healthy cluster until there is nothing left to move. The rebalance must end, and
// everything must still be healthy.
func (w *world) rebalanceFully() {
	for round := 0; w.move(api.RebalanceBudget{MaxMoves: machines, MinGain: 5}); round++ {
		if round > 8 {
			w.fatalf("the rebalance never ends")
		}
		w.settle()
		w.runWithoutFaults(8, time.Minute)
		// A move waits for other moves to vacate its target node, so in the worst case they run one at a time.
		for i := 1; i < machines && w.m.Snapshot().Rebalancing() != nil; i++ {
			w.runWithoutFaults(8, time.Minute)
		}
		if r := w.m.Snapshot().Rebalancing(); r != nil {
			w.fatalf("the rebalance is stuck: %+v", r)
		}
	}
	w.checkNotStuck()
	w.checkConverged()
}
