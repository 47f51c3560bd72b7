package fsm

import (
	"cmp"
	"net/netip"
	"strconv"

	"cube/api"
)

// nodeEntry is a row of the index that finds nodes by one of their fields. Without it, each node that joins and each
// look at a route would go through all nodes.
type nodeEntry struct {
	field nodeField
	value string
	node  string // ID
}

type nodeField uint8

const (
	fieldAddress nodeField = iota
	fieldPrivateAddress
	fieldTunnelKey
	fieldIsEdge
	nodeFields
)

func nodeEntryLess(a, b *nodeEntry) bool {
	return cmp.Or(cmp.Compare(a.field, b.field), cmp.Compare(a.value, b.value), cmp.Compare(a.node, b.node)) < 0
}

func entriesOf(n *api.Node) [nodeFields]nodeEntry {
	address, _ := netip.ParseAddr(n.Address)
	return [...]nodeEntry{
		{fieldAddress, address.Unmap().String(), n.ID},
		{fieldPrivateAddress, n.Network.Address.String(), n.ID},
		{fieldTunnelKey, n.Tunnel.PublicKey, n.ID},
		{fieldIsEdge, strconv.FormatBool(n.Edge != nil), n.ID},
	}
}

// reindex replaces a node's entries. old is nil for a new node, and n for a deleted one.
func (t *nodeTables) reindex(old, n *api.Node) {
	if old != nil && n != nil && entriesOf(old) == entriesOf(n) {
		return
	}
	if old != nil {
		for _, e := range entriesOf(old) {
			t.byField.Delete(e)
		}
	}
	if n != nil {
		for _, e := range entriesOf(n) {
			t.byField.Set(e)
		}
	}
}

// withField returns the nodes that have a value, in the order of their IDs.
func (t *nodeTables) withField(field nodeField, value string) (nodes []*api.Node) {
	matches := func(e nodeEntry) bool { return e.field == field && e.value == value }
	for _, e := range t.byField.While(nodeEntry{field: field, value: value}, matches) {
		row, _ := t.get(e.node)
		nodes = append(nodes, row.node)
	}
	return nodes
}

// NodesAt returns the nodes that advertise a valid address, in the order of their IDs. Don't modify them.
func (s *Snapshot) NodesAt(address netip.Addr) []*api.Node {
	return s.nodes.withField(fieldAddress, address.Unmap().String())
}

// Edges returns the nodes that have an Edge, in the order of their IDs. Don't modify them.
func (s *Snapshot) Edges() []*api.Node { return s.nodes.withField(fieldIsEdge, "true") }
