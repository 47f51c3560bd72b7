package fsm

import (
	"cmp"
	"slices"
	"time"

	"cube/api"
	"cube/api/reason"
)

// Port quarantines back off exponentially. The initial quarantine is short because most conflicts are temporary, such
// as when a service is being migrated to Cube. Doubling the duration limits the number of failed starts if the port
// stays in use.
const (
	minQuarantine = 5 * time.Second
	maxQuarantine = 10 * time.Minute
)

// quarantine records a host port that is in use but not reserved by an allocation. The scheduler avoids the port
// until the quarantine expires. The row is then kept for maxQuarantine so that a repeat conflict doubles the duration.
type quarantine struct {
	node    uint32
	port    uint16
	expired bool          // the port can be used again
	wait    time.Duration // duration of the quarantine
	// until is when the quarantine ends or, if it has already expired, when the row will be deleted.
	until int64
	// holder identifies the Cube container that is using the port. It is empty if some other program is using it.
	holder api.Reason
}

func quarantineLess(a, b quarantine) bool {
	if a.node != b.node {
		return a.node < b.node
	}
	return a.port < b.port
}

func (t *portTables) isQuarantined(node uint32, port uint16) bool {
	q, ok := t.quarantine.Get(quarantine{node: node, port: port})
	return ok && !q.expired
}

// quarantinePort starts a quarantine. message is the status message of the allocation that failed to start.
func (s *state) quarantinePort(node uint32, port uint16, message api.Reason) {
	q := quarantine{node: node, port: port, wait: minQuarantine}
	q.holder = reason.Only(message, reason.PortHolder, reason.PortEdge)
	if old, ok := s.ports.quarantine.Get(q); ok {
		s.ports.expiry.Delete(old)
		q.wait = min(2*old.wait, maxQuarantine)
	}
	q.until = s.now + int64(q.wait)
	s.ports.quarantine.Set(q)
	s.ports.expiry.Set(q)
}

// expireQuarantines lifts expired quarantines and deletes those that are past their retention period.
func (s *state) expireQuarantines() {
	for {
		first, ok := s.ports.expiry.Min()
		if !ok || first.until > s.now {
			return
		}
		s.ports.expiry.Delete(first)
		if first.expired {
			s.ports.quarantine.Delete(first)
			continue
		}
		first.expired, first.until = true, first.until+int64(maxQuarantine)
		s.ports.quarantine.Set(first)
		s.ports.expiry.Set(first)
		s.resourcesFreed()
	}
}

func (s *state) dropQuarantines(node uint32) {
	var gone []quarantine
	s.ports.quarantine.Ascend(quarantine{node: node}, func(q quarantine) bool {
		if q.node == node {
			gone = append(gone, q)
		}
		return q.node == node
	})
	for _, q := range gone {
		s.ports.quarantine.Delete(q)
		s.ports.expiry.Delete(q)
	}
}

// PortHolder identifies the Cube container that caused the port to be quarantined. It returns "" if the port was in use
// by some other program.
func (s *Snapshot) PortHolder(node int, port int) api.Reason {
	q, _ := s.ports.quarantine.Get(quarantine{node: s.nodes.order.handle(&s.nodes, node), port: uint16(port)})
	return q.holder
}

// Quarantine returns the total duration of a host port's current quarantine, or 0 if it is not quarantined. Ports are
// quarantined when an instance finds them already in use. node is a node ordinal.
func (s *Snapshot) Quarantine(node int, port int) time.Duration {
	if !isPort(port) {
		return 0
	}
	q, ok := s.ports.quarantine.Get(quarantine{node: s.nodes.order.handle(&s.nodes, node), port: uint16(port)})
	if !ok || q.expired {
		return 0
	}
	return q.wait
}

// persistQuarantines writes the port quarantines to the snapshot. Rows are sorted by node name and port rather than by
// handle, because handles differ between servers.
func (t *portTables) persistQuarantines(k *snapshotWriter) {
	rows := make([]quarantine, 0, t.quarantine.Len())
	t.quarantine.Scan(func(q quarantine) bool { rows = append(rows, q); return true })
	slices.SortFunc(rows, func(a, b quarantine) int {
		return cmp.Or(cmp.Compare(k.nameIndex[a.node], k.nameIndex[b.node]), cmp.Compare(a.port, b.port))
	})
	for _, q := range rows {
		k.name(q.node)
		k.Uint16(q.port)
		k.Bool(q.expired)
		k.Varint(int64(q.wait))
		k.Varint(q.until)
		k.String(string(q.holder))
		k.row()
	}
}

func (s *state) restoreQuarantine(r *reader) {
	q := quarantine{node: s.handle(r), port: r.Uint16(), expired: r.Bool(), wait: time.Duration(r.Varint()),
		until: r.Varint(), holder: api.Reason(r.String())}
	if r.Err == nil {
		s.ports.quarantine.Set(q)
		s.ports.expiry.Set(q)
	}
}
