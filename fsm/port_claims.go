package fsm

import (
	"iter"

	"cube/api"
	"cube/fsm/rowtree"
)

// heldPort is a host port in use by a live allocation, for TCP, UDP or both.
type heldPort struct {
	node  uint32
	port  uint16
	owner api.ID
}

// binding records a port assigned to an allocation. index is the port's position in the placement. The binding is kept
// until the allocation's row is deleted.
type binding struct {
	owner api.ID
	index uint8
	host  uint16
	to    uint16
	count uint16 // see api.Port.Count
	label uint32
}

// heldBy yields the rows that the binding has while its allocation is live.
func (b binding) heldBy(node uint32) iter.Seq[heldPort] {
	return func(yield func(heldPort) bool) {
		for i := range max(b.count, 1) {
			if !yield(heldPort{node: node, port: b.host + i, owner: b.owner}) {
				return
			}
		}
	}
}

type portTables struct {
	held       rowtree.Dense[heldPort]
	bindings   rowtree.Dense[binding]
	quarantine rowtree.Dense[quarantine]
	expiry     rowtree.Dense[quarantine] // the quarantine rows, ordered by expiration time
}

func newPortTables() portTables {
	return portTables{
		held: rowtree.NewDense(heldLess),
		bindings: rowtree.NewDense(func(a, b binding) bool {
			if a.owner != b.owner {
				return a.owner < b.owner
			}
			return a.index < b.index
		}),
		quarantine: rowtree.NewDense(quarantineLess),
		expiry: rowtree.NewDense(func(a, b quarantine) bool {
			if a.until != b.until {
				return a.until < b.until
			}
			return quarantineLess(a, b)
		}),
	}
}

func heldLess(a, b heldPort) bool {
	if a.node != b.node {
		return a.node < b.node
	}
	return a.port < b.port
}

func (t *portTables) copy() portTables {
	return portTables{held: t.held.Copy(), bindings: t.bindings.Copy(), quarantine: t.quarantine.Copy(),
		expiry: t.expiry.Copy()}
}

func (t *portTables) isHeld(node uint32, port uint16) bool {
	_, ok := t.held.Get(heldPort{node: node, port: port})
	return ok
}

func (t *portTables) bindingsOf(owner api.ID) []binding {
	var out []binding
	rowtree.Direct(t.bindings).Ascend(binding{owner: owner}, func(b binding) bool {
		if b.owner != owner {
			return false
		}
		out = append(out, b)
		return true
	})
	return out
}

func (s *state) bindPorts(a allocation, ports []api.PortBinding) {
	for i, p := range ports {
		b := binding{owner: a.id, index: uint8(i), host: uint16(p.Host), to: uint16(p.To), count: uint16(p.Count),
			label: s.intern(p.Label)}
		s.ports.bindings.Set(b)
		for held := range b.heldBy(a.node) {
			s.ports.held.Set(held)
		}
	}
}

// holdPorts undoes freePorts.
func (s *state) holdPorts(a allocation) {
	for _, b := range s.ports.bindingsOf(a.id) {
		for held := range b.heldBy(a.node) {
			s.ports.held.Set(held)
		}
	}
}

// freePorts releases the ports held by a terminal allocation.
func (s *state) freePorts(a allocation) {
	for _, b := range s.ports.bindingsOf(a.id) {
		for held := range b.heldBy(a.node) {
			s.ports.held.Delete(held)
		}
	}
}

// unbindPorts deletes the given allocation's port bindings.
func (s *state) unbindPorts(owner api.ID) {
	for _, b := range s.ports.bindingsOf(owner) {
		s.ports.bindings.Delete(b)
	}
}

// PortHeld reports whether the given host port is in use by an allocation. node is a node ordinal.
func (s *Snapshot) PortHeld(node int, port int) bool {
	return isPort(port) && s.ports.isHeld(s.nodes.order.handle(&s.nodes, node), uint16(port))
}

// NumPortsHeld returns the number of host ports that allocations use on the node with the given ordinal.
func (s *Snapshot) NumPortsHeld(node int) (n int) {
	handle := s.nodes.order.handle(&s.nodes, node)
	s.ports.held.Ascend(heldPort{node: handle}, func(p heldPort) bool {
		if p.node == handle {
			n++
		}
		return p.node == handle
	})
	return n
}

func isPort(port int) bool { return port > 0 && port <= 65535 }

// Ports returns the ports assigned to the given allocation, in the order the placement listed them.
func (t *tables) Ports(id api.ID) []api.PortBinding {
	var out []api.PortBinding
	for _, b := range t.ports.bindingsOf(id) {
		out = append(out, api.PortBinding{Label: t.names[b.label], Host: int(b.host), To: int(b.to),
			Count: int(b.count)})
	}
	return out
}
