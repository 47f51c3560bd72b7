package api

// Evicts reports whether jobs of type t must be evicted from the node now. Services are evicted first. Batch instances
// have until the deadline to finish. System jobs are evicted last, or not at all if IgnoreSystem is set.
func (n *Node) Evicts(t JobType) bool {
	d := n.Drain
	switch {
	case !d.Active() || !d.Drains(t):
		return false
	case d.Stage == DrainForced || t == JobService:
		return true
	}
	return t == JobSystem && d.Stage == DrainSystem
}

// Drains reports whether the drain applies to jobs of type t.
func (d *Drain) Drains(t JobType) bool {
	return !d.IgnoreSystem || t != JobSystem && t != JobSysbatch
}
