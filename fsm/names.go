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
	// Snapshots share the backing array, but never read a spare handle, or past the length of their own slice.
	h := uint32(len(s.names))
	if last := len(s.spare) - 1; last >= 0 {
		h, s.spare = s.spare[last], s.spare[:last]
		s.names[h] = name
	} else {
		s.names = append(s.names, name)
	}
	s.handles[name] = h
	return h
}

// freeNames lets intern reuse the handles of unused names. Every run has a new name, so the list would otherwise grow
// forever. freeNames reads all rows, so it waits until the number of names has doubled. It has no effect on the
// replicated state.
func (s *state) freeNames() {
	if len(s.handles) <= 2*s.keptNames {
		return
	}
	s.names = slices.Clone(s.names) // Older snapshots still use the names.
	used := s.usedNames()
	for h, name := range s.names {
		if h == 0 || used[h] {
			continue
		}
		if s.handles[name] == uint32(h) {
			delete(s.handles, name)
			s.spare = append(s.spare, uint32(h))
		}
	}
	s.keptNames = len(s.handles)
}

// usedNames reports, by handle, whether any row refers to a name.
func (t *tables) usedNames() []bool {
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
	return used
}

// persistNames writes all names that are used in rows, in sorted order. Rows then refer to names by their position in
// this list, which is the same on all servers.
func (t *tables) persistNames(k *snapshotWriter) {
	var handles []uint32
	for h, used := range t.usedNames() {
		if used {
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
