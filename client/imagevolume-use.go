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
func (t *volumeTracker) findImageVolumes(ctx context.Context) {
	for signal.Wait(ctx, t.instanceStarted, time.Now().Add(imageVolumeScan)) {
		volumes := t.cfg.Drivers.imageVolumes()
		if volumes == nil {
			continue
		}
		if owners, err := volumes.ImageVolumeOwners(ctx); err == nil && len(owners) > 0 {
			t.cfg.Runner.post(func(r *runner) { foundImageVolumes(r, owners) })
		}
		signal.Pause(ctx, imageVolumeListing)
	}
}

func foundImageVolumes(r *runner, owners []api.ID) {
	for a := range r.allocations() {
		if a.Ended() || a.Status().ImageVolumes != api.ImageVolumesNone {
			continue
		}
		if p := r.policy(a); p != nil && !p.Batch && slices.Contains(owners, a.ImageVolumeOwner()) {
			r.setImageVolumes(a.ID(), api.ImageVolumesUnchecked)
		}
	}
}

// checkImageVolumes tells the servers which image volumes hold data, until ctx is done.
func (t *volumeTracker) checkImageVolumes(ctx context.Context) {
	pause := imageVolumeScan
	for round := 1; signal.Pause(ctx, pause); round++ {
		var due []api.ID
		if t.cfg.Drivers.imageVolumes() == nil ||
			t.cfg.Runner.postAndWait(ctx, func(r *runner) { due = imageVolumesToCheck(r, round%writtenRecheck == 0) }) != nil {
			continue
		}
		start := time.Now()
		for _, id := range due {
			found, err := t.ImageData(ctx, []api.ID{id})
			if err != nil || ctx.Err() != nil {
				break
			}
			use := api.ImageVolumesUnused
			if len(found) > 0 {
				use = api.ImageVolumesWritten
			}
			t.cfg.Runner.post(func(r *runner) { r.setImageVolumes(id, use) })
		}
		pause = max(imageVolumeScan, checkRestFactor*time.Since(start))
	}
}

func imageVolumesToCheck(r *runner, writtenToo bool) (ids []api.ID) {
	for a := range r.allocations() {
		use := a.Status().ImageVolumes
		if !a.Ended() && a.Outage() == instance.OutageNone && use != api.ImageVolumesNone &&
			(writtenToo || use != api.ImageVolumesWritten) {
			ids = append(ids, a.ID())
		}
	}
	return ids
}
