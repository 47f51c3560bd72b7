package logmerge

import (
	"slices"

	"cube/api"
)

// MaxInstances limits the number of instances that are read at the same time, since each needs its own connection.
const MaxInstances = 256

// selectAllocs returns the allocations whose logs should be shown. Unless an instance was requested, it skips
// terminal allocations whose slots have been removed from the job.
func (r *Reader) selectAllocs(status *api.JobStatus) []*api.Allocation {
	if r.request.Instance >= 0 || r.request.Allocation != "" {
		return status.Allocations
	}
	return slices.DeleteFunc(slices.Clone(status.Allocations), func(a *api.Allocation) bool {
		task := status.Job.Task(a.Task)
		slotRemoved := task == nil || a.Slot >= status.Job.Slots(task)
		return a.Phase.Terminal() && slotRemoved
	})
}

// endedSince returns the allocations that terminated after the request's Since time.
func (r *Reader) endedSince(status *api.JobStatus) []*api.Allocation {
	if r.request.Since.IsZero() {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(status.Allocations), func(a *api.Allocation) bool {
		return !a.Phase.Terminal() || a.FinishedAt.Before(r.request.Since)
	})
}

// MayHaveLogs reports whether an instance may have logs. Hooks and sidecars can write before the main container starts.
func MayHaveLogs(a *api.Allocation, part string) bool {
	if !a.StartedAt.IsZero() {
		return true
	}
	partsMayHaveRun := a.Phase != api.PhasePending || a.Restarts > 0
	return part != "" && partsMayHaveRun
}

// allocsToFollow returns all running allocations. For slots with no running allocation, it includes the most recent
// one.
func allocsToFollow(allocs []*api.Allocation, part string) []*api.Allocation {
	var out []*api.Allocation
	have := map[api.SlotKey]bool{}
	for _, live := range []bool{true, false} {
		for _, a := range allocs {
			if !MayHaveLogs(a, part) || a.Phase.Terminal() == live {
				continue
			}
			if !live && have[a.SlotKey()] {
				continue
			}
			have[a.SlotKey()] = true
			out = append(out, a)
		}
	}
	return out
}

// jobFinished reports whether the job has finished and all of its instances have exited.
func jobFinished(status *api.JobStatus) bool {
	ended := status.Summary.Status == api.JobComplete || status.Summary.Status == api.JobFailed
	if !status.Job.Stopped && !ended {
		return false
	}
	for _, a := range status.Allocations {
		if !a.Phase.Terminal() {
			return false
		}
	}
	return true
}
