package sessions

import "cube/internal/protocol/rpc"

// SetEdgeVersions records the versions that an edge has acknowledged. Changes are reported to the leader immediately.
func (r *Registry) SetEdgeVersions(node string, incarnation uint64, versions rpc.EdgeVersions) {
	key := nodeIncarnation{node, incarnation}
	r.mu.Lock()
	defer r.mu.Unlock()
	if e := r.links[key]; e != nil && e.edge != versions {
		e.edge = versions
		r.sessions[key] = true
		r.changed.Notify()
	}
}

// EdgeVersions returns the versions that an edge has acknowledged in its newest session, or zeros if there are none
// yet.
func (d *Directory) EdgeVersions(node string, incarnation uint64) (versions rpc.EdgeVersions) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if c := d.nodes[node]; c != nil {
		for _, h := range c.sessions {
			if h.incarnation == incarnation {
				versions = h.edge
			}
		}
	}
	return versions
}
