package api

// IsMovedBy reports whether replacing this instance with one of the given version and size amounts to migrating it off
// its current node n. Such a replacement may exceed the quota until the original has stopped. Otherwise, a namespace at
// its quota could block drains, rebalances and failover.
func (r *AllocationRow) IsMovedBy(version uint64, ask Resources, n *Node) bool {
	return r.Live() && ask.Fits(r.Held) && (version == r.Version || n.Drain.Active() || n.Status != NodeReady)
}
