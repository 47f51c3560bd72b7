package scheduler

import (
	"cube/api"
	"cube/api/reason"
	"cube/internal/model"
)

// rebalance advances the task's moves in the current rebalance. It places replacements on the target nodes and reports
// what each move is waiting for. If a replacement does not fit, it is skipped and the leader drops the move.
// Replacements that miss their health deadline are stopped.
func (c *reconciler) rebalance(r *request, slots []slot) {
	current := c.state.Rebalancing()
	if current == nil || c.full || c.job.Type.EveryNode() {
		return
	}
	for i := range current.Moves {
		m := &current.Moves[i]
		ofTask := m.Job == c.job.Name && m.Task == r.task.Name
		if !ofTask || !m.InProgress() {
			continue
		}
		if int64(m.Slot) >= int64(len(slots)) {
			continue
		}
		s := &slots[m.Slot]
		holdsInstance := s.last != nil && s.last.ID == m.Allocation
		if !holdsInstance || s.last.Desired == api.DesiredStop {
			continue
		}
		switch {
		case m.Stage == api.MoveUndone:
			if s.next == slotStarting {
				c.abandon(s, m.Reason)
			}
			continue
		case s.next == slotVacant, s.next == slotFailed && s.beside.CreateIndex < m.Begun:
			// A failed replacement is ignored if it was created before this move began.
			if s.absent != nil || s.state != slotHealthy {
				continue
			}
			if !c.replace(replacement{slot: s, order: api.OrderStartFirst, as: r, place: c.placeOn(r, m.To)}) {
				continue
			}
		case s.next != slotStarting:
			continue
		}
		c.result.Status = api.EvalBlocked
		c.report(reason.Rebalancing.New(c.moveStatus(r, s)))
	}
}

// moveOf returns the given instance's unfinished move in the current rebalance, or nil if there is none.
func (c *reconciler) moveOf(id api.ID) *model.Move {
	if r := c.state.Rebalancing(); r != nil {
		for i := range r.Moves {
			if m := &r.Moves[i]; m.Allocation == id && m.InProgress() {
				return m
			}
		}
	}
	return nil
}

// nodeName returns the name of a node, or its ID if the node no longer exists.
func (c *reconciler) nodeName(id string) string {
	if i := c.view.ordinal(id); i < len(c.view.nodes) && c.view.nodes[i].ID == id {
		return c.view.nodes[i].Name
	}
	return id
}
