package runner

import (
	"cube/api"
	"cube/client/core/instance"
)

// awaitsPredecessor reports whether an older instance on this node may still write to files that a must have to itself.
// The servers enforce that for a volume with a single writer. They can't for other files, because they don't know which
// instances are the same program.
func (r *Loop) awaitsPredecessor(a *instance.Allocation) bool {
	t := r.Task(a)
	if t == nil || a.EverStarted() || !t.KeepsData() {
		return false
	}
	sameSource := func(a, b api.HostPath) bool { return a.Source == b.Source }
	for _, old := range r.allocs {
		if old.ID() >= a.ID() || old.Ended() {
			continue
		}
		if r.Task(old) == nil || !r.isSuccessor(a, old) {
			continue
		}
		stopping := old.StopReason() != ""
		onHost := stopping && anyPair(t.WrittenHostPaths(), r.Task(old).WrittenHostPaths(), sameSource)
		// If the new version allows several writers, the servers may only stop old once a is healthy.
		rivals := func(own, other api.VolumeRequest) bool {
			return (stopping || own.OneWriter()) && rivalWriters(own, other)
		}
		held := r.volumesOf(old)
		if standby := r.Job(old).StandbyRun(); standby != nil { // Its files have become the volume.
			held = standby.Mounts
		}
		if onHost || anyPair(t.Mounts(), held, rivals) {
			return true
		}
	}
	return false
}

// isSuccessor reports whether a takes the place of old: in the same slot, under a task's new name, or as its console.
func (r *Loop) isSuccessor(a, old *instance.Allocation) bool {
	slot := func(a *instance.Allocation) uint32 {
		if o := r.Job(a).OneOff; o != nil {
			return o.Slot
		}
		return a.Slot()
	}
	if r.Job(a).VolumeOwner() != r.Job(old).VolumeOwner() || slot(a) != slot(old) {
		return false
	}
	if a.Task() == old.Task() {
		return true
	}
	// A task that is gone from the job may have been renamed.
	return a.Job() == old.Job() && r.Job(a).Task(old.Task()) == nil
}
