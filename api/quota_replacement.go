package api

// IsMovedBy reports whether a replacement with the given version and size only migrates this instance off its node, n.
// Such a replacement may exceed the quota until the original has stopped. Otherwise, a namespace at its quota could
// block drains, rebalances and failover.
func (r *AllocationRow) IsMovedBy(version uint64, ask Resources, n *Node) bool {
	return r.Live() && ask.Fits(r.Held) && (version == r.Version || n.Drain.Active() || n.Status != NodeReady)
}
