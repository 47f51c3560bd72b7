// Package diskpressure reports the node's disks that run out of room, and what uses them. It stops nothing.
package diskpressure

import (
	"context"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"

	"cube/api"
	"cube/client/core/driverset"
	"cube/client/core/fingerprint"
	"cube/client/core/runner"
	"cube/client/core/state"
	"cube/internal/lib/diskspace"
	"cube/internal/lib/signal"
)

// Config holds what a Watcher needs.
type Config struct {
	Runner  *runner.Handle
	Node    *fingerprint.Node
	Drivers *driverset.Set
	Log     hclog.Logger
	Dir     *state.Dir
	SpaceOf func(path string) (diskspace.Space, error) // diskspace.Of, except in tests
	// Reclaim, if set, deletes about this many bytes of what the data directory can best do without.
	Reclaim func(bytes int64)
}

// Watcher tells the node which of its disks are short of room.
type Watcher struct {
	cfg     Config
	ballast ballast

	mu   sync.Mutex             // guards the fields below
	low  []disk                 // replaced, never modified
	uses map[uint64]api.DiskUse // by device, for the low disks that have been surveyed

	// These belong to Run.
	engineDirs []string
	disks      []disk
}

// New returns a Watcher.
func New(cfg Config) *Watcher {
	return &Watcher{cfg: cfg, uses: map[uint64]api.DiskUse{}}
}

// diskPoll is short, because reading the free space is cheap, and a disk can fill by a gigabyte a second.
const diskPoll = time.Second

// Run watches the file systems of the data directory, the container engine and the volumes until ctx is done.
func (w *Watcher) Run(ctx context.Context) {
	var surveying sync.WaitGroup
	defer surveying.Wait()
	surveying.Go(func() { w.surveyLowDisks(ctx) })
	var found time.Time
	for signal.Pause(ctx, diskPoll) {
		w.reclaim()
		engine := w.cfg.Drivers.DiskUser()
		if engine == nil { // The drivers may only be closed for a moment, while the node joins a cluster.
			continue
		}
		if time.Since(found) > findInterval {
			w.findDisks(ctx, engine)
			found = time.Now()
		}
		for i := range w.disks {
			d := &w.disks[i]
			space := w.measure(d)
			if d.data && !d.low.Level.Exceeds(api.DiskLow) {
				if err := w.ballast.reserve(ballastDir(w.cfg.Dir.Path()), space); err != nil {
					w.cfg.Log.Debug("failed to set room aside for a console", "error", err)
				}
			}
		}
		w.cfg.Node.SetLowDisks(w.withUses(w.lowDisks()))
	}
}

// withUses hands the low disks to the survey, and returns them with what that has found so far.
func (w *Watcher) withUses(low []disk) (described []api.LowDisk) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.low = low
	if len(low) == 0 {
		clear(w.uses)
	}
	for _, d := range low {
		if !d.low.Inodes {
			d.low.Use = w.uses[d.device]
		}
		described = append(described, d.low)
	}
	return described
}

// MakeRoomForConsole gives up the room that was set aside, if the data directory's disk is full.
func (w *Watcher) MakeRoomForConsole() error {
	if w.cfg.Dir == nil {
		return nil
	}
	if d, err := w.cfg.SpaceOf(w.cfg.Dir.Path()); err != nil || d.Shortage(api.LowDisk{}).Level != api.DiskFull {
		return nil
	}
	return w.ballast.release(ballastDir(w.cfg.Dir.Path()))
}

// reclaim keeps a tenth of the data directory's disk free, if it can. A large disk needs less.
func (w *Watcher) reclaim() {
	const plenty = 5 << 30
	if w.cfg.Reclaim == nil {
		return
	}
	d, err := w.cfg.SpaceOf(w.cfg.Dir.Path())
	if err != nil {
		return
	}
	if wanted := min(d.Size/10, plenty); d.Free < wanted {
		w.cfg.Reclaim(wanted - d.Free)
	}
}
