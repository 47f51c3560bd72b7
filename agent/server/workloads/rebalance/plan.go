package rebalance

import (
	"cmp"
	"slices"

	"cube/api"
	"cube/api/wording"
	"cube/fsm"
	"cube/internal/model"
	"cube/scheduler"
)

// findMoves returns the moves that a rebalance would make, along with all nodes indexed by ordinal.
func findMoves(s *fsm.Snapshot, b api.RebalanceBudget,
	o scheduler.Options) (*scheduler.Relocations, []model.Move, []*api.Node) {
	var nodes []*api.Node
	for n := range s.Nodes() {
		nodes = append(nodes, n)
	}
	found := scheduler.Rebalance(s, api.MaxRebalanceMoves, b.MinGain, o)
	moves := make([]model.Move, len(found.Moves))
	for i := range found.Moves {
		f := &found.Moves[i]
		moves[i] = model.Move{Allocation: f.Row.ID, Job: f.Row.Job, Task: f.Row.Task, Slot: f.Row.Slot,
			From: f.Row.Node,
			To:   nodes[f.To].ID, Gain: f.Gain}
	}
	return found, moves, nodes
}

// Plan reports what a rebalance would change and returns the initial set of moves.
func Plan(s *fsm.Snapshot, b api.RebalanceBudget, o scheduler.Options) (*api.RebalancePlan, []model.Move) {
	found, moves, nodes := findMoves(s, b, o)
	p := &api.RebalancePlan{Algorithm: cmp.Or(o.Algorithm, api.DefaultAlgorithm), Moves: []api.PlannedMove{},
		More: found.More, Looked: found.Examined, Index: s.Index()}
	for _, l := range found.Skipped {
		p.Left = append(p.Left, api.SkipCount{Instances: l.Instances, Why: wording.Reason(l.Why)})
	}
	fills := make([]api.NodeOutcome, 0, len(nodes))
	for n, held := range s.Nodes() {
		of := api.Fill{Held: held, Total: n.Resources}
		fills = append(fills, api.NodeOutcome{ID: n.ID, Name: n.Name, Before: of, After: of})
	}
	for i := range found.Moves {
		f := &found.Moves[i]
		from, to := &fills[f.Row.NodeOrdinal], &fills[f.To]
		from.Leave++
		from.After.Held = from.After.Held.Sub(f.Row.Held)
		to.Arrive++
		to.After.Held = to.After.Held.Add(f.Row.Held)
		p.Moves = append(p.Moves, api.PlannedMove{Allocation: s.Text().Format(f.Row.ID),
			Name: api.InstanceName(f.Row.Job, f.Row.Task, f.Row.Slot),
			From: from.Name, To: to.Name, Gain: f.Gain, Why: wording.Reason(f.Why)})
	}
	p.Summary = wording.RebalancePlan(p)
	p.Before = utilization(fills, nodes, func(n *api.NodeOutcome) *api.Fill { return &n.Before })
	p.After = utilization(fills, nodes, func(n *api.NodeOutcome) *api.Fill { return &n.After })
	for _, n := range fills {
		if n.Leave+n.Arrive > 0 {
			p.Nodes = append(p.Nodes, n)
		}
	}
	slices.SortStableFunc(p.Nodes, func(a, b api.NodeOutcome) int {
		x, _ := a.Before.Fullest()
		y, _ := b.Before.Fullest()
		return cmp.Compare(y, x)
	})
	return p, moves
}

// utilization summarizes how full the eligible nodes are.
func utilization(fills []api.NodeOutcome, nodes []*api.Node, of func(*api.NodeOutcome) *api.Fill) (l api.Levels) {
	count := 0
	for i := range fills {
		if !nodes[i].Ready() {
			continue
		}
		percent, _ := of(&fills[i]).Fullest()
		l.Fullest = max(l.Fullest, percent)
		if count == 0 || percent < l.Emptiest {
			l.Emptiest = percent
		}
		if percent > 0 {
			l.Used++
		}
		l.Mean += percent
		count++
	}
	l.Mean /= float64(max(count, 1))
	return l
}
