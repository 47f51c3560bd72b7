package fsm

import (
	"cube/api"
	"cube/internal/model"
)

// SetEligibility controls whether the scheduler can place new instances on a node. Reason is a user-supplied message.
type SetEligibility struct {
	Node       string
	Ineligible bool
	Reason     string `json:",omitempty"`
}

// apply is a no-op if the eligibility is unchanged and no new reason is given. A node cannot be marked
// eligible while it is draining. Marking a drained node eligible clears its drain record.
func (b *SetEligibility) apply(s *state, _ string) Result {
	n, ok := s.nodes.get(b.Node)
	if !ok {
		return refused(s.index, noNode(b.Node))
	}
	old := n.node
	if !b.Ineligible && old.Drain.Active() {
		return refused(s.index, api.Errorf(api.CodeConflict,
			"node %s is being drained. To cancel the drain, run 'cube node drain -cancel %s'", old.Name, old.Name))
	}
	changed := s.withEligibility(old, !b.Ineligible, b.Reason)
	// The user's text is not wrapped in a TextReason. It reads as an unknown code, which is displayed as is.
	event := model.Event{Type: model.EventEligible, Node: b.Node, By: s.by, Detail: api.Reason(b.Reason)}
	if b.Ineligible {
		event.Type = model.EventIneligible
	}
	switch {
	case old.Ineligible != b.Ineligible:
		if !b.Ineligible {
			changed.Drain = nil
		}
	case b.Reason == "" || b.Reason == old.EligibilityReason:
		return s.done()
	default:
		changed.EligibilityBy, changed.EligibilityReason = s.by, b.Reason
	}
	n.node = changed
	s.putNode(n)
	s.emit(event)
	return s.done()
}

// withEligibility returns a copy of the node with the given eligibility. If the eligibility changes, the copy also
// records when, by whom and why.
func (s *state) withEligibility(n *api.Node, eligible bool, reason string) *api.Node {
	changed := *n
	wasEligible := !n.Ineligible
	if wasEligible != eligible {
		changed.Ineligible, changed.EligibilityAt = !eligible, s.time()
		changed.EligibilityBy, changed.EligibilityReason = s.by, reason
	}
	return &changed
}
