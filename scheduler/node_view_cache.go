package scheduler

// Cache retains node data between calls to Schedule, such as attribute values and constraint results. It speeds up
// scheduling without affecting the plans, and its size is proportional to the number of nodes. The zero value is ready
// to use. It is not safe for concurrent use.
type Cache struct{ view *view }

// acquire returns a view of the nodes in s. The cache stays empty until release is called, so a view left in an
// inconsistent state by a panic is never reused.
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

// release returns the view to the cache at the end of a batch.
func (m *Cache) release(v *view) {
	if m == nil || v == nil {
		return
	}
	v.state, v.loadOf = nil, nil // let the snapshot be garbage collected
	m.view = v
}
