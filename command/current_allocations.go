package command

import "cube/api"

// slotKey identifies a slot within a job.
type slotKey struct {
	task string
	slot int
}

func slotOf(a *api.Allocation) slotKey { return slotKey{a.Task, a.Slot} }

// onePerSlot returns one allocation per slot. It prefers an allocation with the given job version, even a failed one,
// and falls back to the slot's current allocation. The input must be in the order the servers return it: sorted by task
// and slot, with each slot's current allocation first.
func onePerSlot(allocs []*api.Allocation, version uint64) []*api.Allocation {
	index := map[slotKey]int{}
	var out []*api.Allocation
	for _, a := range allocs {
		switch i, seen := index[slotOf(a)]; {
		case !seen:
			index[slotOf(a)] = len(out)
			out = append(out, a)
		case a.JobVersion == version && out[i].JobVersion != version:
			out[i] = a
		}
	}
	return out
}
