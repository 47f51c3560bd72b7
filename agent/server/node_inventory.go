package server

import (
	"cube/api"
	"cube/fsm"
)

// reconcileInventory decides what to do with each instance in a node's inventory. The boolean result is false if any
// instance must be stopped before the node can become ready.
func reconcileInventory(snapshot *fsm.Snapshot, r *api.Registration) (directives []api.Directive, clean bool) {
	directives = make([]api.Directive, len(r.Inventory))
	clean = true
	for i, item := range r.Inventory {
		row, ok := snapshot.Row(item.ID)
		switch {
		case !ok:
			directives[i] = api.DirectiveUnknown
		case row.Node != r.Node.ID || row.Phase.Terminal() || row.SkipShutdownDelay && row.Desired == api.DesiredStop:
			directives[i] = api.DirectiveStop
		case row.Desired == api.DesiredStop:
			// A graceful shutdown can take a long time, so don't let it keep the node from becoming ready.
			directives[i] = api.DirectiveShutdown
			continue
		default:
			directives[i] = api.DirectiveRun
			continue
		}
		if !item.Phase.Terminal() {
			clean = false
		}
	}
	return directives, clean
}
