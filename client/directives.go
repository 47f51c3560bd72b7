package client

import (
	"cmp"
	"slices"
	"time"

	"cube/api"
	"cube/api/wording"
	"cube/client/instance"
	"cube/internal/lib/rpc"
)

// pendingStops tracks the allocations that the servers told the node to stop during registration.
type pendingStops struct {
	allocs  map[api.ID]struct{} // allocations that must terminate before the node is ready
	unready bool                // the servers are still waiting for the node to be ready
}

// inventory returns all non-terminal allocations, sorted by ID. The list is sent with every registration.
func (r *runner) inventory() []rpc.InventoryItem {
	var out []rpc.InventoryItem
	for _, a := range r.allocs {
		if !a.Ended() {
			out = append(out, rpc.InventoryItem{ID: a.ID(), Version: a.Version(), Restarts: a.Status().Restarts,
				Phase: a.Status().Phase})
		}
	}
	slices.SortStableFunc(out, func(a, b rpc.InventoryItem) int { return cmp.Compare(a.ID, b.ID) })
	return out
}

// applyDirectives applies the servers' response to the node's inventory. The "restored" flag means that a snapshot has
// been restored since the last registration. The "ready" flag means that the servers already consider the node ready.
func (r *runner) applyDirectives(items []rpc.InventoryItem, directives []api.Directive, restored, ready bool) {
	first := !r.registered
	r.registered, r.pending.unready = true, !ready
	clear(r.pending.allocs)
	for i := range min(len(items), len(directives)) {
		a := r.allocs[items[i].ID]
		if a == nil {
			continue
		}
		seq := a.Status().Seq
		directed := instance.Directed{Directive: directives[i], Restored: restored,
			OrphanAfter: r.c.cfg.Tuning.OrphanAfter}
		instance.Step(a, directed, r.policy(a), time.Now())
		if a.IsOrphan() && slices.ContainsFunc(r.volumesOf(a), writesAlone) {
			// The servers take its volume for idle, so they could start a second writer on another copy.
			instance.Step(a, instance.OrphanExpired{}, nil, time.Now())
			r.pending.allocs[a.ID()] = struct{}{}
		}
		if a.StopReason() != "" && !a.Ended() {
			if directives[i] != api.DirectiveShutdown {
				// The node is not ready until this instance has stopped. Graceful shutdowns are exempt because their
				// resources are still reserved.
				r.pending.allocs[a.ID()] = struct{}{}
			}
			r.log.Info("stopping instance", "instance", api.InstanceName(a.Job(), a.Task(), a.Slot()), "allocation",
				r.text.Format(a.ID()), "reason", wording.Reason(a.StopReason()))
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

func writesAlone(v api.VolumeRequest) bool { return v.Access == api.AccessSingleWriter }

// reportReady tells the servers that the node is ready once all stale instances have stopped.
func (r *runner) reportReady() {
	if r.pending.unready && len(r.pending.allocs) == 0 {
		r.pending.unready = false
		r.out.setReady(true)
	}
}
