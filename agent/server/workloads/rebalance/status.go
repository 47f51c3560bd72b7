package rebalance

import (
	"cube/agent/server/machines/nodes"
	"cube/api"
	"cube/api/wording"
	"cube/fsm"
	"cube/internal/model"
)

// Status reports the progress of the latest rebalance.
func Status(s *fsm.Snapshot) *api.RebalanceStatus {
	out := &api.RebalanceStatus{Moves: []api.MoveView{}}
	r := s.LatestRebalance()
	if r == nil {
		return out
	}
	out.Stage = r.Stage
	out.By = r.By
	out.StartedAt = r.StartedAt
	out.EndedAt = r.EndedAt
	out.Budget = r.Budget
	for i := range r.Moves {
		out.Moves = append(out.Moves, moveView(s, &r.Moves[i]))
	}
	return out
}

func moveView(s *fsm.Snapshot, m *model.Move) api.MoveView {
	v := api.MoveView{Allocation: s.Text().Format(m.Allocation), Name: api.InstanceName(m.Job, m.Task, m.Slot),
		From: s.NodeName(m.From), To: s.NodeName(m.To), Gain: m.Gain, Stage: m.Stage}
	row, known := s.Row(m.Allocation)
	successor, placed := s.Successor(m.Allocation)
	if m.InProgress() && placed {
		v.Successor, v.Phase, v.Health = s.Text().Format(successor.ID), successor.Phase, successor.Health
	}
	switch {
	case m.Stage == api.MoveWaiting:
		v.Text = "waiting for earlier moves to finish"
	case m.Stage == api.MoveDone:
		v.Text = "moved"
	case m.Stage == api.MoveDropped, m.Stage == api.MoveUndone:
		v.Text = wording.Reason(m.Reason)
	case known && row.Live() && row.Desired == api.DesiredStop:
		v.Text = "stopping on " + v.From
	case !placed:
		v.Text = "not placed on " + v.To + " yet"
	default:
		v.Text = nodes.ReplacementProgress(&successor, v.To)
	}
	return v
}
