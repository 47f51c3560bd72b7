package client

import (
	"cmp"
	"context"
	"slices"
	"time"

	"cube/api"
	"cube/client/driver"
	"cube/internal/signal"
)

const (
	// imageVolumeRetention is how long image volumes outlive their allocation, so that a volume can take over their
	// data even if its instance is slow to be placed.
	imageVolumeRetention = time.Hour
	// imageVolumeScan is how often the client looks for image volumes to remove.
	imageVolumeScan = 30 * time.Second
	// imageDataTimeout is shorter than the servers' timeout, so that they learn about volumes that are slow to read.
	imageDataTimeout = 8 * time.Second
)

// imageVolumes returns the driver that keeps image volumes, or nil if there is none or the node has not joined a
// cluster yet.
func (c *Client) imageVolumes() driver.ImageVolumes {
	v, _ := c.imageStore().(driver.ImageVolumes)
	return v
}

// ImageData implements api.Worker.
func (c *Client) ImageData(ctx context.Context, allocations []api.ID) ([]api.ImageData, error) {
	volumes := c.imageVolumes()
	if volumes == nil {
		return nil, nil
	}
	ctx, cancel := context.WithTimeout(ctx, imageDataTimeout)
	defer cancel()
	return volumes.ImageData(ctx, allocations)
}

// predecessors returns the slot's allocations that have run and ended on this node, the last one to end first.
func (r *runner) predecessors(a *allocation) (ids []api.ID) {
	if t := r.spec(a).task(a.Task); t == nil || len(t.Volumes) == 0 {
		return nil // only volumes take over data
	}
	for id, o := range r.allocs {
		ran := o.Stage == stageTerminal && o.Status.StartedAt > 0
		if ran && o.Job == a.Job && o.Task == a.Task && o.Slot == a.Slot {
			ids = append(ids, id)
		}
	}
	slices.SortFunc(ids, func(x, y api.ID) int {
		return cmp.Or(cmp.Compare(r.allocs[y].Status.FinishedAt, r.allocs[x].Status.FinishedAt), cmp.Compare(y, x))
	})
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
	for _, id := range owners {
		a := r.allocs[id]
		if a != nil && a.Stage != stageTerminal {
			continue
		}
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
