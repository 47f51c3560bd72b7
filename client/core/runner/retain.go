package runner

import (
	"slices"

	"cube/api"
	"cube/client/core/instance"
	"cube/client/core/state"
	"cube/internal/lib/dirtree"
)

// Terminal allocations are kept for their logs.
const (
	KeepPerSlot = 3 // KeepPerSlot matches the retention limit on the servers.
	KeepTotal   = 32
)

// retain adds a terminal allocation to the retention list once it has been cleaned up, and garbage collects older
// allocations that exceed the limits. It ignores non-terminal allocations.
func (r *Loop) retain(a *instance.Allocation) {
	endAcknowledged := a.Ended() && a.Acked() >= a.Status().Seq
	if !endAcknowledged {
		return
	}
	if !a.IsCleanedUp() || slices.Contains(r.ended, a.ID()) {
		return
	}
	r.ended = append(r.ended, a.ID())
	for _, f := range r.features {
		if f.Retained != nil {
			f.Retained(r, a)
		}
	}
	same := 0
	for i := len(r.ended) - 1; i >= 0; i-- {
		if r.allocs[r.ended[i]].SameSlot(a) {
			same++
			if same > KeepPerSlot {
				r.forget(i)
			}
		}
	}
	for len(r.ended) > KeepTotal {
		r.forget(r.leastNeeded())
	}
}

// leastNeeded returns the position in r.ended of the allocation to delete next. It picks the namespace with the most
// ended allocations, then its job with the most, then that job's oldest. This way, a busy job doesn't push out the logs
// of the others.
func (r *Loop) leastNeeded() int {
	namespaces, jobs := map[api.Root]int{}, map[string]int{}
	owners := make([]string, len(r.ended)) // Runs count toward the job that has launched them.
	for i, id := range r.ended {
		a := r.allocs[id]
		owners[i] = a.Job()
		if j := r.Job(a); j != nil && j.Parent != "" {
			owners[i] = j.Parent
		}
		namespaces[api.RootNamespaceOf(owners[i])]++
		jobs[owners[i]]++
	}
	best, most := 0, []int{0, 0}
	for i, job := range owners {
		counts := []int{namespaces[api.RootNamespaceOf(job)], jobs[job]}
		if slices.Compare(counts, most) > 0 {
			best, most = i, counts
		}
	}
	return best
}

// Forget deletes a retained allocation with its directory. It ignores all others.
func (r *Loop) Forget(id api.ID) {
	if i := slices.Index(r.ended, id); i >= 0 {
		r.forget(i)
	}
}

// forget deletes the terminal allocation at index i, along with its directory.
func (r *Loop) forget(i int) {
	id := r.ended[i]
	r.ended = slices.Delete(r.ended, i, i+1)
	delete(r.allocs, id)
	r.cfg.Outbox.Drop(id)
	r.NotifyWatchers(id)
	for _, f := range r.features {
		if f.Forgotten != nil {
			f.Forgotten(r, id)
		}
	}
	if r.cfg.Saver != nil {
		r.unsaved.SetAllocation(id, nil)
	}
	if dir := r.cfg.Dir; dir != nil {
		path := dir.Allocation(r.text.Format(id))
		r.Go(func(r *Handle) {
			if err := dirtree.Remove(path); err != nil {
				r.cfg.Log.Warn("failed to remove old allocation directory", "directory", path, "error", err)
			}
		})
	}
	r.forgetSpecs()
}

// forgetSpecs deletes the job versions that are no longer used by any allocation.
func (r *Loop) forgetSpecs() {
	used := map[state.SpecKey]bool{}
	for _, a := range r.allocs {
		used[state.SpecKey{Job: a.Job(), Version: a.Version()}] = true
	}
	for key := range r.specs {
		if used[key] {
			continue
		}
		r.setSpec(key, nil)
		if r.cfg.Saver != nil {
			r.unsaved.SetSpec(key, nil)
		}
	}
}
