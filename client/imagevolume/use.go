package imagevolume

import (
	"context"
	"slices"
	"time"

	"cube/api"
	"cube/client/instance"
	"cube/client/runner"
	"cube/internal/lib/model"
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

// Find tells the servers which instances have image volumes, right after they start, until ctx is done.
func (t *Tracker) Find(ctx context.Context) {
	for signal.Wait(ctx, t.instanceStarted, time.Now().Add(imageVolumeScan)) {
		volumes := t.cfg.Drivers.ImageVolumes()
		if volumes == nil {
			continue
		}
		if owners, err := volumes.ImageVolumeOwners(ctx); err == nil && len(owners) > 0 {
			t.cfg.Runner.Post(func(r *runner.Loop) { foundImageVolumes(r, owners) })
		}
		signal.Pause(ctx, imageVolumeListing)
	}
}

func foundImageVolumes(r *runner.Loop, owners []api.ID) {
	for a := range r.Allocations() {
		if a.Ended() || a.Status().ImageVolumes != model.ImageVolumesNone {
			continue
		}
		if p := r.Policy(a); p != nil && !p.Batch && slices.Contains(owners, a.ImageVolumeOwner()) {
			r.SetImageVolumes(a.ID(), model.ImageVolumesUnchecked)
		}
	}
}

// Check tells the servers which image volumes hold data, until ctx is done.
func (t *Tracker) Check(ctx context.Context) {
	pause := imageVolumeScan
	for round := 1; signal.Pause(ctx, pause); round++ {
		var due []api.ID
		findDue := func(r *runner.Loop) { due = imageVolumesToCheck(r, round%writtenRecheck == 0) }
		if t.cfg.Drivers.ImageVolumes() == nil || t.cfg.Runner.PostAndWait(ctx, findDue) != nil {
			continue
		}
		start := time.Now()
		for _, id := range due {
			found, err := t.ImageData(ctx, []api.ID{id})
			if err != nil || ctx.Err() != nil {
				break
			}
			use := model.ImageVolumesUnused
			if len(found) > 0 {
				use = model.ImageVolumesWritten
			}
			t.cfg.Runner.Post(func(r *runner.Loop) { r.SetImageVolumes(id, use) })
		}
		pause = max(imageVolumeScan, checkRestFactor*time.Since(start))
	}
}

func imageVolumesToCheck(r *runner.Loop, writtenToo bool) (ids []api.ID) {
	for a := range r.Allocations() {
		use := a.Status().ImageVolumes
		if !a.Ended() && a.Outage() == instance.OutageNone && use != model.ImageVolumesNone &&
			(writtenToo || use != model.ImageVolumesWritten) {
			ids = append(ids, a.ID())
		}
	}
	return ids
}
