package scheduler

// Cache caches data about nodes between calls to Schedule, such as attribute values and the nodes that meet a
// condition. It makes planning cheaper but does not change the plans. Its size is limited by the number of nodes. The
// zero value is ready to use. It must not be used by several calls at the same time.
type Cache struct{ view *view }

// acquire returns a view of the nodes in s. The memory is then empty until keep returns the view to it, so a view that
// was left inconsistent by a panic is never used again.
func (m *Cache) acquire(s State, o Options) *view {
	if m == nil || m.view == nil {
		return newView(s, o)
	}
	v := m.view
	m.view = nil
	if v.refresh(s, o) {
		return v
	}
	return newView(s, o)
}

// release stores the view at the end of a batch.
func (m *Cache) release(v *view) {
	if m == nil || v == nil {
		return
	}
	v.state, v.loadOf = nil, nil // a reference to the state would keep much more than the nodes in memory
	m.view = v
}
