package client

import (
	"context"
	"slices"
	"time"

	"cube/api"
	"cube/client/instance"
	"cube/internal/lib/signal"
)

const (
	// imageVolumeListing is the least time between two listings, so that a burst of starts causes few of them.
	imageVolumeListing = time.Second
	// writtenRecheck is how many rounds of checks pass before a volume with data is checked again.
	writtenRecheck = 20
	// checkRestFactor is how much longer than a round of checks the next pause is. Each check creates a container.
	checkRestFactor = 20
)

// findImageVolumes tells the servers which instances have image volumes, right after they start, until ctx is done.
func (c *Client) findImageVolumes(ctx context.Context) {
	for signal.Wait(ctx, c.runner.instanceStarted, time.Now().Add(imageVolumeScan)) {
		volumes := c.imageVolumes()
		if volumes == nil {
			continue
		}
		if owners, err := volumes.ImageVolumeOwners(ctx); err == nil && len(owners) > 0 {
			c.runner.post(func() { c.runner.foundImageVolumes(owners) })
		}
		signal.Pause(ctx, imageVolumeListing)
	}
}

func (r *runner) foundImageVolumes(owners []api.ID) {
	for _, a := range r.allocs {
		if a.Ended() || a.Status().ImageVolumes != api.ImageVolumesNone {
			continue
		}
		if p := r.policy(a); p != nil && !p.Batch && slices.Contains(owners, a.ImageVolumeOwner()) {
			r.setImageVolumes(a.ID(), api.ImageVolumesUnchecked)
		}
	}
}

// checkImageVolumes tells the servers which image volumes hold data, until ctx is done.
func (c *Client) checkImageVolumes(ctx context.Context) {
	pause := imageVolumeScan
	for round := 1; signal.Pause(ctx, pause); round++ {
		var due []api.ID
		if c.imageVolumes() == nil ||
			c.runner.postAndWait(ctx, func() { due = c.runner.imageVolumesToCheck(round%writtenRecheck == 0) }) != nil {
			continue
		}
		start := time.Now()
		for _, id := range due {
			found, err := c.ImageData(ctx, []api.ID{id})
			if err != nil || ctx.Err() != nil {
				break
			}
			use := api.ImageVolumesUnused
			if len(found) > 0 {
				use = api.ImageVolumesWritten
			}
			c.runner.post(func() { c.runner.setImageVolumes(id, use) })
		}
		pause = max(imageVolumeScan, checkRestFactor*time.Since(start))
	}
}

func (r *runner) imageVolumesToCheck(writtenToo bool) (ids []api.ID) {
	for _, a := range r.allocs {
		use := a.Status().ImageVolumes
		if !a.Ended() && a.Outage() == instance.OutageNone && use != api.ImageVolumesNone &&
			(writtenToo || use != api.ImageVolumesWritten) {
			ids = append(ids, a.ID())
		}
	}
	return ids
}
