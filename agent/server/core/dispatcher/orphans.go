package dispatcher

import (
	"slices"

	"cube/api"
	"cube/fsm"
	"cube/internal/protocol/rpc"
)

// orphansOf returns the node's instances that a restored state doesn't know, as long as the state keeps track of them.
func orphansOf(snapshot *fsm.Snapshot, r *rpc.Registration) (orphans []fsm.Orphan) {
	if !snapshot.Held() && len(snapshot.OrphansOn(r.Node.ID)) == 0 {
		return nil
	}
	for _, item := range r.Inventory {
		if _, known := snapshot.Row(item.ID); !known && !item.Phase.Terminal() {
			orphans = append(orphans, fsm.Orphan{ID: item.ID, HostPaths: item.HostPaths,
				Orphan: api.Orphan{Job: item.Job, Instance: item.Name, Version: item.Version, Writes: item.Writes}})
		}
	}
	return orphans
}

// sameOrphans reports whether the state needs no update about the node's orphans.
func sameOrphans(snapshot *fsm.Snapshot, r *rpc.Registration) bool {
	sameID := func(a, b fsm.Orphan) bool { return a.ID == b.ID }
	return !snapshot.HasOrphansToStop(r.Node.ID) &&
		slices.EqualFunc(snapshot.OrphansOn(r.Node.ID), orphansOf(snapshot, r), sameID)
}
