package command

import "cube/api"

// slotKey identifies a slot within a job.
type slotKey struct {
	task string
	slot int
}

func slotOf(a *api.Allocation) slotKey { return slotKey{a.Task, a.Slot} }

// newestPerSlot returns the newest allocation in each slot. allocs must be sorted by task, then slot, then newest
// first.
func newestPerSlot(allocs []*api.Allocation) []*api.Allocation {
	seen := map[slotKey]bool{}
	var out []*api.Allocation
	for _, a := range allocs {
		if !seen[slotOf(a)] {
			seen[slotOf(a)] = true
			out = append(out, a)
		}
	}
	return out
}
