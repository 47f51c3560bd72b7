package command

import "cube/api"

// slotKey identifies a slot within a job.
type slotKey struct {
	task string
	slot int
}

func slotOf(a *api.Allocation) slotKey { return slotKey{a.Task, a.Slot} }

// onePerSlot returns each slot's allocation for the given job version, even if it failed, or else the slot's current
// instance. allocs must be in the servers' order: by task, then slot, then current first.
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
