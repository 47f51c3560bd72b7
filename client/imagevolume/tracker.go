// Package imagevolume reports which of the volumes that images declare hold data, and removes the unused ones.
package imagevolume

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	"github.com/hashicorp/go-hclog"

	"cube/api"
	"cube/client/driverset"
	"cube/client/runner"
	"cube/internal/lib/model"
	"cube/internal/lib/signal"
)

// Config holds what a Tracker needs.
type Config struct {
	Runner  *runner.Handle
	Drivers *driverset.Set
	Log     hclog.Logger
}

// Tracker watches the image volumes. Find, Check and Collect each need a goroutine.
type Tracker struct {
	cfg             Config
	instanceStarted chan struct{} // wakes Find
}

// New returns a Tracker.
func New(cfg Config) *Tracker {
	return &Tracker{cfg: cfg, instanceStarted: make(chan struct{}, 1)}
}

// Feature makes Find look for new volumes after each start.
func (t *Tracker) Feature() *runner.Feature {
	return &runner.Feature{Started: func() {
		select {
		case t.instanceStarted <- struct{}{}:
		default:
		}
	}}
}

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
)

// ImageData implements rpc.Worker.
func (t *Tracker) ImageData(ctx context.Context, allocations []api.ID) ([]model.ImageData, error) {
	volumes := t.cfg.Drivers.ImageVolumes()
	if volumes == nil {
		return nil, nil
	}
	ctx, cancel := context.WithTimeout(ctx, imageDataTimeout)
	defer cancel()
	users := map[api.ID]api.ID{} // by owner
	err := t.cfg.Runner.PostAndWait(ctx, func(r *runner.Loop) {
		for _, id := range allocations {
			if a := r.Allocation(id); a != nil {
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

// Collect removes the image volumes of ended allocations until ctx is done.
func (t *Tracker) Collect(ctx context.Context) {
	var unused map[api.ID]time.Time
	for signal.Pause(ctx, imageVolumeScan) {
		volumes := t.cfg.Drivers.ImageVolumes()
		if volumes == nil {
			continue
		}
		owners, err := volumes.ImageVolumeOwners(ctx)
		var expired []api.ID
		if err == nil && len(owners) > 0 {
			err = t.cfg.Runner.PostAndWait(ctx, func(r *runner.Loop) {
				expired, unused = expiredVolumes(r, owners, unused, time.Now())
			})
		}
		if err == nil && len(expired) > 0 {
			err = volumes.RemoveImageVolumes(ctx, expired)
		}
		if err != nil {
			t.cfg.Log.Debug("failed to remove unused image volumes", "error", err)
		}
	}
}

// expiredVolumes returns the owners whose image volumes can be removed. It also returns since when each of the owners
// has been unused, which the next call needs. Batch instances leave no data to take over.
func expiredVolumes(r *runner.Loop, owners []api.ID, before map[api.ID]time.Time,
	now time.Time) (expired []api.ID, unused map[api.ID]time.Time) {
	unused = map[api.ID]time.Time{}
	used := map[api.ID]bool{}
	for a := range r.Allocations() {
		awaitsRetry := a.Status().Phase == api.PhaseFailed && a.Status().ImageVolumes == model.ImageVolumesWritten &&
			now.Sub(time.UnixMilli(a.Status().FinishedAt)) < failedDataRetention
		p := r.Policy(a)
		awaitsRun := p != nil && p.MayComplete && !p.Batch && a.StopReason() == "" // The next submission starts it.
		if !a.Ended() || awaitsRetry || awaitsRun {
			used[a.ImageVolumeOwner()] = true
		}
	}
	for _, id := range owners {
		if used[id] {
			continue
		}
		a := r.Allocation(id)
		unused[id] = cmp.Or(before[id], now)
		batch := a != nil && r.Policy(a) != nil && r.Policy(a).Batch
		if batch || now.Sub(unused[id]) >= imageVolumeRetention {
			expired = append(expired, id)
		}
	}
	return expired, unused
}
