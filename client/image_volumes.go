package client

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	"cube/api"
	"cube/client/driver"
	"cube/client/instance"
	"cube/internal/lib/signal"
)

const (
	// imageVolumeRetention is how long image volumes outlive their allocation, so that a volume can take over their
	// data even if its instance is slow to be placed.
	imageVolumeRetention = time.Hour
	// failedDataRetention applies to the data of a failed instance, whose retry may be delayed for hours.
	failedDataRetention = 24 * time.Hour
	// imageVolumeScan is how often the client looks for image volumes to check or remove.
	imageVolumeScan = 30 * time.Second
	// imageDataTimeout is shorter than the servers' timeout, so that they learn about volumes that are slow to read.
	imageDataTimeout = 8 * time.Second
	// predecessorPoll is how often an allocation checks whether the one whose image volumes it gets has ended.
	predecessorPoll = 250 * time.Millisecond
)

// imageVolumes returns the driver that keeps image volumes, or nil if there is none or the node has not joined a
// cluster yet.
func (c *Client) imageVolumes() driver.ImageVolumes {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, d := range c.drivers {
		if v, ok := d.(driver.ImageVolumes); ok && c.driverOwner.ClusterID != "" {
			return v
		}
	}
	return nil
}

// ImageData implements rpc.Worker.
func (c *Client) ImageData(ctx context.Context, allocations []api.ID) ([]api.ImageData, error) {
	volumes := c.imageVolumes()
	if volumes == nil {
		return nil, nil
	}
	ctx, cancel := context.WithTimeout(ctx, imageDataTimeout)
	defer cancel()
	users := map[api.ID]api.ID{} // by owner
	err := c.runner.postAndWait(ctx, func() {
		for _, id := range allocations {
			if a := c.runner.allocs[id]; a != nil {
				users[a.ImageVolumeOwner()] = id
			}
		}
	})
	if err != nil {
		return nil, err
	}
	found, err := volumes.ImageData(ctx, slices.Sorted(maps.Keys(users)))
	for i := range found {
		found[i].Allocation = users[found[i].Allocation]
	}
	return found, err
}

// imageVolumesFor returns the owner of the image volumes that a new allocation gets, or 0 if it has to wait until their
// user has stopped. If it replaces an instance that was lost, failed or was restarted, it continues with that data.
func (r *runner) imageVolumesFor(a *instance.Allocation) api.ID {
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
func (r *runner) endedInSlot(a *instance.Allocation) (ended []*instance.Allocation) {
	for _, o := range r.allocs {
		if o.Ended() && o.SameSlot(a) && (o.Status().StartedAt > 0 || o.ImageVolumeOwner() != o.ID()) {
			ended = append(ended, o)
		}
	}
	slices.SortFunc(ended, func(x, y *instance.Allocation) int {
		return cmp.Or(cmp.Compare(y.Status().FinishedAt, x.Status().FinishedAt), cmp.Compare(y.ID(), x.ID()))
	})
	return ended
}

// predecessors returns the value for driver.Config.Previous.
func (r *runner) predecessors(a *instance.Allocation) (ids []api.ID) {
	if t := r.spec(a).task(a.Task()); t == nil || len(t.Volumes) == 0 {
		return nil // only volumes take over data
	}
	for _, o := range r.endedInSlot(a) {
		ids = append(ids, o.ImageVolumeOwner())
	}
	return ids
}

// collectImageVolumes removes the image volumes of ended allocations until ctx is done.
func (c *Client) collectImageVolumes(ctx context.Context) {
	var unused map[api.ID]time.Time
	for signal.Pause(ctx, imageVolumeScan) {
		volumes := c.imageVolumes()
		if volumes == nil {
			continue
		}
		owners, err := volumes.ImageVolumeOwners(ctx)
		var expired []api.ID
		if err == nil && len(owners) > 0 {
			err = c.runner.postAndWait(ctx, func() {
				expired, unused = c.runner.expiredVolumes(owners, unused, time.Now())
			})
		}
		if err == nil && len(expired) > 0 {
			err = volumes.RemoveImageVolumes(ctx, expired)
		}
		if err != nil {
			c.log.Debug("failed to remove unused image volumes", "error", err)
		}
	}
}

// expiredVolumes returns the owners whose image volumes can be removed. It also returns since when each of the owners
// has been unused, which the next call needs. Batch instances leave no data to take over.
func (r *runner) expiredVolumes(owners []api.ID, before map[api.ID]time.Time,
	now time.Time) (expired []api.ID, unused map[api.ID]time.Time) {
	unused = map[api.ID]time.Time{}
	used := map[api.ID]bool{}
	for _, a := range r.allocs {
		awaitsRetry := a.Status().Phase == api.PhaseFailed && a.Status().ImageVolumes == api.ImageVolumesWritten &&
			now.Sub(time.UnixMilli(a.Status().FinishedAt)) < failedDataRetention
		if !a.Ended() || awaitsRetry {
			used[a.ImageVolumeOwner()] = true
		}
	}
	for _, id := range owners {
		if used[id] {
			continue
		}
		a := r.allocs[id]
		unused[id] = cmp.Or(before[id], now)
		batch := a != nil && r.policy(a) != nil && r.policy(a).Batch
		if batch || now.Sub(unused[id]) >= imageVolumeRetention {
			expired = append(expired, id)
		}
	}
	return expired, unused
}

// removeImageVolumes removes all of a driver's image volumes, once its instances are gone for good.
func removeImageVolumes(ctx context.Context, d any) error {
	volumes, ok := d.(driver.ImageVolumes)
	if !ok {
		return nil
	}
	owners, err := volumes.ImageVolumeOwners(ctx)
	if err != nil || len(owners) == 0 {
		return err
	}
	return volumes.RemoveImageVolumes(ctx, owners)
}
