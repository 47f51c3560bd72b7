package client

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	"cube/api"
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
