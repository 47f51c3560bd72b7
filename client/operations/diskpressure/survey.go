package diskpressure

import (
	"context"
	"slices"
	"time"

	"cube/api"
	"cube/client/core/runner"
	"cube/client/driver"
	"cube/internal/lib/dirtree"
	"cube/internal/lib/diskspace"
	"cube/internal/lib/signal"
)

const (
	// surveyInterval is how often files are measured while the disks stay equally full.
	surveyInterval = 10 * time.Minute
	// surveyRestFactor keeps measuring at a tenth of the time, however many files there are.
	surveyRestFactor = 10
	// minCachePercent is how much of a disk the build cache must take to be a cause of its shortage.
	minCachePercent = 5
)

// user is something that takes space on a disk.
type user struct {
	kind api.DiskUseKind
	name string
}

// area is a place that a user's files are in.
type area struct {
	user
	path  string // "" for a container's writable layer, which the engine measures
	layer int64
}

// surveyLowDisks finds out what uses the disks that are short of room, until ctx is done. That can take minutes, so it
// has its own goroutine, and Run reports a low disk without waiting for it.
func (w *Watcher) surveyLowDisks(ctx context.Context) {
	var surveyed []disk
	var surveyedAt time.Time
	pause := diskPoll
	for signal.Pause(ctx, pause) {
		w.mu.Lock()
		low := w.low
		w.mu.Unlock()
		pause = diskPoll
		if slices.Equal(low, surveyed) && time.Since(surveyedAt) < surveyInterval {
			continue
		}
		surveyed = low
		surveyedAt = time.Now()
		for _, d := range low {
			w.survey(ctx, d)
		}
		pause += time.Since(surveyedAt) * surveyRestFactor
	}
}

func (w *Watcher) survey(ctx context.Context, d disk) {
	var containers []driver.DiskUse
	if engine := w.cfg.Drivers.DiskUser(); d.engine && engine != nil {
		var err error
		containers, err = engine.DiskUse(ctx)
		if err != nil { // Without them, the result could blame the wrong thing.
			w.cfg.Log.Warn("failed to measure the containers on a disk that is almost full", "error", err)
			return
		}
	}
	var areas []area
	if err := w.cfg.Runner.PostAndWait(ctx, func(r *runner.Loop) { areas = w.areas(r, containers) }); err != nil {
		return
	}
	space, err := w.cfg.SpaceOf(d.dir)
	if err != nil {
		return
	}
	use := largestUser(ctx, areas, space, d.layers)
	if d.layers {
		cache := min(w.buildCache(ctx), use.Other)
		if cache >= space.Size/100*minCachePercent {
			use.BuildCache = cache
			use.Other -= cache
		}
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.uses[d.device] = use
}

// areas lists the places that jobs and volumes keep files in, on any disk.
func (w *Watcher) areas(r *runner.Loop, containers []driver.DiskUse) (areas []area) {
	for _, c := range containers {
		if a := r.Allocation(c.Allocation); a != nil {
			job := user{api.DiskUseJob, a.Job()}
			areas = append(areas, area{user: job, layer: c.Layer}, area{user: job, path: c.Dir})
		}
	}
	for a := range r.Allocations() {
		dir := w.cfg.Dir.Allocation(r.FormatID(a.ID()))
		areas = append(areas, area{user: user{api.DiskUseJob, a.Job()}, path: dir})
	}
	node := w.cfg.Node.Describe()
	for _, v := range node.Volumes {
		if !v.System {
			areas = append(areas, area{user: user{api.DiskUseVolume, v.Name}, path: v.Path})
		}
	}
	for _, c := range node.Trash {
		areas = append(areas, area{user: user{api.DiskUseTrash, c.Volume}, path: c.Path})
	}
	return areas
}

// largestUser measures what the areas have on a disk.
func largestUser(ctx context.Context, areas []area, d diskspace.Space, hasLayers bool) api.DiskUse {
	used := d.Size - d.Free
	use := api.DiskUse{Other: used}
	sizes := map[user]int64{}
	for _, a := range areas {
		var size int64
		if a.path != "" {
			// A configured path may be a symbolic link. What can't be measured counts as other files.
			size, _ = dirtree.Size(ctx, a.path+"/.", d.Device)
		} else if hasLayers {
			size = min(max(0, a.layer), used) // Docker counts the holes of sparse files.
		}
		sizes[a.user] += size
		use.Other = max(0, use.Other-size)
		if sizes[a.user] > use.Size {
			use.Kind, use.Name = a.kind, a.name
			use.Size = sizes[a.user]
		}
	}
	return use
}
