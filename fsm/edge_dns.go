package fsm

import (
	"slices"

	"cube/api"
	"cube/api/reason"
	"cube/internal/model"
)

// SetEdgeRecords replaces a node's records for one DNS name. It does nothing if the node has been removed.
type SetEdgeRecords struct {
	Node, Name string
	Records    []api.EdgeRecord
}

func (b *SetEdgeRecords) apply(s *state, _ string) Result {
	row, ok := s.nodes.get(b.Node)
	if !ok {
		return s.done()
	}
	n := *row.node
	for _, r := range b.Records {
		wasPublished := slices.ContainsFunc(n.EdgeRecords, func(old api.EdgeRecord) bool {
			return old.Name == r.Name && old.Address == r.Address && old.State == api.EdgeRecordPublished
		})
		isPublished := r.State == api.EdgeRecordPublished
		if isPublished == wasPublished {
			continue
		}
		e := model.Event{Type: model.EventDNSAdded, Node: n.ID, Detail: reason.InDNS.New(r.Name, r.Address.String())}
		if wasPublished {
			e.Type, e.Detail = model.EventDNSRemoved, reason.OutOfDNS.New(r.Name, r.Address.String())
		}
		s.emit(e)
	}
	others := slices.DeleteFunc(slices.Clone(n.EdgeRecords), func(r api.EdgeRecord) bool { return r.Name == b.Name })
	n.EdgeRecords = slices.Concat(others, b.Records)
	row.node = &n
	s.putNode(row)
	return s.done()
}

// maxPreviousAddresses limits the old addresses that are remembered for an edge, so that their DNS records can be
// deleted. It is enough for two complete changes of address.
const maxPreviousAddresses = 2 * api.MaxPublicAddresses

// recordEdgeAddresses saves the public addresses that an edge reports. It does so only once after each
// SetEdgePermission, so that a compromised node can't change its addresses later.
func (s *state) recordEdgeAddresses(n *api.Node) {
	old := s.trust.member(n.ID)
	if old == nil || !old.Edge {
		return
	}
	if old.EdgeAddresses.Recorded || !n.PublicEdge() {
		return
	}
	next := api.EdgeAddresses{Recorded: true, Current: n.PublicAddresses()}
	for _, a := range slices.Concat(old.EdgeAddresses.Current, old.EdgeAddresses.Former) {
		if !slices.Contains(next.Current, a) && len(next.Former) < maxPreviousAddresses {
			next.Former = append(next.Former, a)
		}
	}
	m := *old
	m.EdgeAddresses = next
	s.trust.setMember(&m)
	s.touch(WatchKey{Table: TableTrust})
}
