package fsm

import (
	"slices"
	"strings"
)

// intern returns the handle for name. Handles are assigned in the order this process first sees each name, so they
// differ between servers. Replicated data must not depend on handle values or their order.
func (s *state) intern(name string) uint32 {
	if h, ok := s.handles[name]; ok {
		return h
	}
	h := uint32(len(s.names))
	// Appending is safe even though snapshots share the backing array, because a snapshot never reads past the length
	// of its own slice.
	s.names = append(s.names, name)
	s.handles[name] = h
	return h
}

// persistNames writes all names that are used in rows, in sorted order. Rows then refer to names by their position in
// this list, which is the same on all servers.
func (t *tables) persistNames(k *snapshotWriter) {
	used := make([]bool, len(t.names))
	t.jobs.rows.Scan(func(j *job) bool {
		used[j.handle] = true
		for _, v := range j.versions {
			for _, h := range v.handles {
				used[h] = true
			}
		}
		return true
	})
	t.nodes.rows.Scan(func(n nodeRow) bool {
		used[n.handle] = true
		for _, d := range n.devices {
			used[d.id] = true
		}
		return true
	})
	t.allocations.rows.Scan(func(a allocation) bool { used[a.task] = true; return true })
	t.ports.bindings.Scan(func(b binding) bool { used[b.label] = true; return true })
	t.claims.Scan(func(c claim) bool { used[c.kind], used[c.device] = true, true; return true })
	var handles []uint32
	for h, is := range used {
		if is {
			handles = append(handles, uint32(h))
		}
	}
	slices.SortFunc(handles, func(a, b uint32) int { return strings.Compare(t.names[a], t.names[b]) })
	k.nameIndex = make([]uint32, len(t.names))
	for pos, h := range handles {
		k.nameIndex[h] = uint32(pos)
		k.String(t.names[h])
		k.row()
	}
}

func (s *state) restoreName(r *reader) {
	name := r.String()
	if _, twice := s.handles[name]; twice {
		r.Fail("duplicate name %q", name)
		return
	}
	s.intern(name)
}

// handle decodes a name reference and returns the name's handle. A reference is a position in the snapshot's name list.
// Names are restored in list order and handles start at 1, so the handle is the position plus 1.
func (s *state) handle(r *reader) uint32 {
	pos := r.Uvarint()
	if pos+1 >= uint64(len(s.names)) {
		r.Fail("reference to an unknown name")
		return 0
	}
	return uint32(pos) + 1
}
