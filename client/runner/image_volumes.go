package runner

import (
	"cmp"
	"slices"

	"cube/api"
	"cube/client/instance"
	"cube/internal/lib/model"
)

// imageVolumesFor returns the owner of the image volumes that a new allocation gets, or 0 if it has to wait until their
// user has stopped. If it replaces an instance that was lost, failed or was restarted, it continues with that data.
func (r *Loop) imageVolumesFor(a *instance.Allocation) api.ID {
	j := r.spec(a).job
	if j == nil || j.Type.Completes() || a.EverStarted() {
		return a.ID()
	}
	continues := func(o *instance.Allocation) bool {
		return o.Version() == a.Version() || j.RenewsWithData(a.Task(), a.Slot(), o.Version())
	}
	for _, o := range r.allocs {
		switch {
		case o.ID() >= a.ID() || !o.SameSlot(a) || o.Ended():
		case o.StopReason() != "" && continues(o):
			return 0
		default: // The two run side by side.
			return a.ID()
		}
	}
	if ended := r.endedInSlot(a); len(ended) > 0 && continues(ended[0]) {
		return ended[0].ImageVolumeOwner()
	}
	return a.ID()
}

// endedInSlot returns the slot's ended allocations that may have left data on this node, the last one to end first.
func (r *Loop) endedInSlot(a *instance.Allocation) (ended []*instance.Allocation) {
	for _, o := range r.allocs {
		if o.Ended() && r.sharesData(a, o) && (o.Status().StartedAt > 0 || o.ImageVolumeOwner() != o.ID()) {
			ended = append(ended, o)
		}
	}
	slices.SortFunc(ended, func(x, y *instance.Allocation) int {
		return cmp.Or(cmp.Compare(y.Status().FinishedAt, x.Status().FinishedAt), cmp.Compare(y.ID(), x.ID()))
	})
	return ended
}

// sharesData reports whether two allocations have the same slot. A preview starts empty, even if it has the name
// of a deleted one.
func (r *Loop) sharesData(a, o *instance.Allocation) bool {
	if !o.SameSlot(a) {
		return false
	}
	own, other := r.Job(a), r.Job(o)
	return own == nil || other == nil || !api.IsPreview(own.Namespace()) || own.CreateIndex == other.CreateIndex
}

// predecessors returns the value for driver.Config.Previous.
func (r *Loop) predecessors(a *instance.Allocation) (ids []api.ID) {
	if t := r.Task(a); t == nil || len(t.Volumes) == 0 {
		return nil // only volumes take over data
	}
	for _, o := range r.endedInSlot(a) {
		ids = append(ids, o.ImageVolumeOwner())
	}
	return ids
}

// inheritedUse returns what is known about the image volumes that a has just taken over, if any. It may fail before
// the next check.
func (r *Loop) inheritedUse(a *instance.Allocation) model.ImageVolumeUse {
	if a.ImageVolumesOf() == a.ID() {
		return model.ImageVolumesNone
	}
	return r.endedInSlot(a)[0].Status().ImageVolumes
}

// SetImageVolumes reports what the node knows about an allocation's image volumes.
func (r *Loop) SetImageVolumes(id api.ID, use model.ImageVolumeUse) {
	if a := r.allocs[id]; a != nil {
		seq := a.Status().Seq
		if note(a, instance.ImageVolumesSeen{Use: use}); a.Status().Seq != seq {
			r.changed(a, seq)
		}
	}
}
