package api

import (
	"slices"
	"strings"
)

// SlotKey identifies a slot within a job.
type SlotKey struct {
	task string
	slot int
}

// SlotKey returns the slot that a occupies.
func (a *Allocation) SlotKey() SlotKey { return SlotKey{a.Task, a.Slot} }

// OnePerSlot returns one allocation per slot. It prefers an allocation with the given job version, even a failed one,
// and falls back to the slot's current allocation. The input must be in the order the servers return it: sorted by task
// and slot, with each slot's current allocation first.
func OnePerSlot(allocs []*Allocation, version uint64) []*Allocation {
	index := map[SlotKey]int{}
	var out []*Allocation
	for _, a := range allocs {
		switch i, seen := index[a.SlotKey()]; {
		case !seen:
			index[a.SlotKey()] = len(out)
			out = append(out, a)
		case a.JobVersion == version && out[i].JobVersion != version:
			out[i] = a
		}
	}
	return out
}

// OnlyTask filters the job status down to the given task's instances. If no task is specified, the status is returned
// unchanged.
func (s *JobStatus) OnlyTask(task string) (*JobStatus, error) {
	if task == "" {
		return s, nil
	}
	if s.Job.Task(task) == nil {
		var names []string
		for _, t := range s.Job.Tasks {
			names = append(names, t.Name)
		}
		return nil, Errorf(CodeNotFound, "job %q has no task %q. Available tasks: %s", s.Job.Name, task,
			strings.Join(names, ", "))
	}
	one := *s
	one.Allocations = slices.DeleteFunc(slices.Clone(s.Allocations), func(a *Allocation) bool {
		return a.Task != task
	})
	one.Releases = slices.DeleteFunc(slices.Clone(one.Releases), func(r ReleaseStatus) bool { return r.Task != task })
	one.Routes = slices.DeleteFunc(slices.Clone(one.Routes), func(v *RouteView) bool { return v.Task != task })
	one.Services = slices.DeleteFunc(slices.Clone(one.Services), func(v *ServiceView) bool {
		return v.Task != task
	})
	one.Autoscaling = slices.DeleteFunc(slices.Clone(one.Autoscaling), func(a AutoscaleStatus) bool {
		return a.Task != task
	})
	return &one, nil
}
