package client

import (
	"cmp"
	"slices"
	"time"

	"cube/api"
	"cube/api/wording"
)

// defaultOrphanAfter is the default for Tuning.OrphanAfter.
const defaultOrphanAfter = 10 * time.Minute

// pendingStops tracks the allocations that the servers told the node to stop during registration.
type pendingStops struct {
	allocs  map[api.ID]struct{} // allocations that must terminate before the node is ready
	unready bool                // the servers are still waiting for the node to be ready
}

// inventory returns all non-terminal allocations, sorted by ID. The list is sent with every registration.
func (r *runner) inventory() []api.InventoryItem {
	var out []api.InventoryItem
	for _, a := range r.allocs {
		if a.Stage != stageTerminal {
			out = append(out, api.InventoryItem{ID: a.ID, Version: a.Version, Restarts: a.Status.Restarts,
				Phase: a.Status.Phase})
		}
	}
	slices.SortStableFunc(out, func(a, b api.InventoryItem) int { return cmp.Compare(a.ID, b.ID) })
	return out
}

// applyDirectives applies the servers' response to the node's inventory. The "restored" flag means that a snapshot has
// been restored since the last registration. The "ready" flag means that the servers already consider the node ready.
func (r *runner) applyDirectives(items []api.InventoryItem, directives []api.Directive, restored, ready bool) {
	first := !r.registered
	r.registered, r.pending.unready = true, !ready
	clear(r.pending.allocs)
	for i := range min(len(items), len(directives)) {
		a := r.allocs[items[i].ID]
		if a == nil {
			continue
		}
		seq := a.Status.Seq
		*a = applyDirective(*a, directives[i], r.policy(a), restored, time.Now(), r.c.cfg.Tuning.OrphanAfter)
		if a.StopReason != "" && a.Stage != stageTerminal {
			if directives[i] != api.DirectiveShutdown {
				// The node is not ready until this instance has stopped. Graceful shutdowns are exempt because their
				// resources are still reserved.
				r.pending.allocs[a.ID] = struct{}{}
			}
			r.log.Info("stopping instance", "instance", api.InstanceName(a.Job, a.Task, a.Slot), "allocation",
				r.text.Format(a.ID), "reason", wording.Reason(a.StopReason))
		}
		r.changed(a, seq)
	}
	if first {
		for _, a := range r.allocs {
			r.markDirty(a) // Instances can't start until the node has registered, so revisit each allocation now.
		}
	}
	r.reportReady()
}

// applyDirective applies the servers' decision to keep or stop an allocation. If the servers' state was restored
// from an old snapshot, it may not contain allocations that should be running. Unknown allocations therefore keep
// running for orphanAfter, which gives operators time to restore a newer snapshot.
func applyDirective(a allocation, v api.Directive, p *policy, restored bool, now time.Time,
	orphanAfter time.Duration) allocation {
	if a.Stage == stageTerminal {
		return a
	}
	switch v {
	case api.DirectiveRun:
		a.OrphanDeadline = time.Time{}
	// There is no shutdown delay, because the servers may already have assigned the resources to other instances.
	case api.DirectiveStop:
		a.stopNow(api.NewReason(api.ReasonStopped))
	case api.DirectiveShutdown:
		a.stopGracefully(p, api.NewReason(api.ReasonStopped), now)
	default:
		switch {
		case !a.OrphanDeadline.IsZero(): // keep the existing deadline
		case restored:
			a.OrphanDeadline = now.Add(orphanAfter)
		default:
			a.requestStop(api.NewReason(api.ReasonUnknown))
		}
	}
	return a
}

// reportReady tells the servers that the node is ready once all stale instances have stopped.
func (r *runner) reportReady() {
	if r.pending.unready && len(r.pending.allocs) == 0 {
		r.pending.unready = false
		r.out.setReady(true)
	}
}
