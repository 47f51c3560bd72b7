package runner

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"cube/api"
	"cube/api/reason"
	"cube/api/wording"
	"cube/client/core/instance"
	"cube/internal/model"
	"cube/internal/protocol/rpc"
)

// pendingStops tracks the allocations that the servers told the node to stop during registration.
type pendingStops struct {
	allocs  map[api.ID]struct{} // allocations that must terminate before the node is ready
	unready bool                // the servers are still waiting for the node to be ready
}

// Inventory returns all non-terminal allocations, sorted by ID. The list is sent with every registration.
func (r *Loop) Inventory() []rpc.InventoryItem {
	var out []rpc.InventoryItem
	for _, a := range r.allocs {
		if !a.Ended() {
			out = append(out, r.inventoryItem(a))
		}
	}
	slices.SortStableFunc(out, func(a, b rpc.InventoryItem) int { return cmp.Compare(a.ID, b.ID) })
	return out
}

// Completed returns the value of rpc.Registration.Completed.
func (r *Loop) Completed() (ids []api.ID) {
	for _, a := range r.allocs {
		if a.Status().Phase == api.PhaseComplete && a.StopReason() == "" {
			ids = append(ids, a.ID())
		}
	}
	slices.Sort(ids)
	return ids
}

func (r *Loop) inventoryItem(a *instance.Allocation) rpc.InventoryItem {
	item := rpc.InventoryItem{ID: a.ID(), Version: a.Version(), Restarts: a.Status().Restarts, Phase: a.Status().Phase,
		Stopping: a.StopReason() != "", Job: a.Job(), Name: api.InstanceName(a.Job(), a.Task(), a.Slot())}
	if t := r.Task(a); t != nil {
		item.Writes = t.WrittenSources()
		item.HostPaths = r.Job(a).NewHostBindings(t, a.Slot())
	}
	return item
}

// ApplyDirectives applies the servers' response to the node's inventory. The "ready" flag means that the servers
// already consider the node ready.
func (r *Loop) ApplyDirectives(items []rpc.InventoryItem, directives []model.Directive, ready bool) {
	first := !r.registered
	r.registered, r.pending.unready = true, !ready
	clear(r.pending.allocs)
	for i := range min(len(items), len(directives)) {
		a := r.allocs[items[i].ID]
		if a == nil {
			continue
		}
		seq := a.Status().Seq
		instance.Step(a, instance.Directed{Directive: directives[i]}, r.Policy(a), time.Now())
		if a.StopReason() != "" && !a.Ended() {
			if directives[i] != model.DirectiveShutdown {
				// The node is not ready until this instance has stopped. Graceful shutdowns are exempt because their
				// resources are still reserved.
				r.pending.allocs[a.ID()] = struct{}{}
			}
			r.cfg.Log.Info("stopping instance", "instance", api.InstanceName(a.Job(), a.Task(), a.Slot()), "allocation",
				r.text.Format(a.ID()), "reason", wording.Reason(a.StopReason()))
		}
		r.changed(a, seq)
	}
	if first {
		for _, a := range r.allocs {
			r.MarkDirty(a) // Instances can't start until the node has registered, so revisit each allocation now.
		}
	}
	r.reportReady()
}

// reportReady tells the servers that the node is ready once all stale instances have stopped.
func (r *Loop) reportReady() {
	if r.pending.unready && len(r.pending.allocs) == 0 {
		r.pending.unready = false
		r.cfg.Outbox.SetReady(true)
	}
}

// LeaveClusterIfIdle deletes the ended allocations and releases the drivers. It returns false and changes nothing if an
// instance may still be running.
func (r *Loop) LeaveClusterIfIdle() bool {
	if !r.allDriversListed() {
		return false
	}
	for _, a := range r.allocs {
		if !a.Ended() || !a.IsCleanedUp() {
			return false
		}
	}
	r.ended = slices.Collect(maps.Keys(r.allocs)) // Include those whose last status never reached a server.
	for i := range slices.Backward(r.ended) {
		r.forget(i)
	}
	r.forgetSpecs()
	r.flush() // After a crash, the old allocations must not reappear in the new cluster.
	for _, d := range r.drivers {
		d.stopWatching()
	}
	clear(r.drivers)
	return true
}

// NodeRemoved stops all instances after a server has confirmed that the node was removed. The instances have been
// replaced on other nodes, and can no longer be stopped through the cluster.
func (r *Loop) NodeRemoved() {
	for _, a := range r.allocs {
		if !a.Ended() {
			r.Step(a, instance.Stop{Reason: reason.NodeRemoved.New()})
		}
	}
}
