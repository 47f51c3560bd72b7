// Package diskpressure reports the node's disks that run out of room, and keeps one namespace from filling them.
package diskpressure

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"

	"cube/api"
	"cube/api/reason"
	"cube/api/wording"
	"cube/client/driverset"
	"cube/client/fingerprint"
	"cube/client/instance"
	"cube/client/runner"
	"cube/client/state"
	"cube/internal/lib/dirtree"
	"cube/internal/lib/diskspace"
	"cube/internal/lib/share"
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

// Watcher evicts the instances that fill a disk, and blocks their namespace.
type Watcher struct {
	cfg     Config
	blocked atomic.Pointer[map[api.Root]api.Reason] // by namespace; written by Run
	ballast ballast

	// These belong to Run.
	engineDirs []string
	disks      []disk
}

// New returns a Watcher.
func New(cfg Config) *Watcher {
	return &Watcher{cfg: cfg}
}

const (
	diskPoll = time.Second // Reading the free space is cheap, and a disk can fill by a gigabyte a second.
	// diskRemeasure is how often files are measured while a disk stays equally full.
	diskRemeasure = 5 * time.Minute
)

// almostFull uses the kubelet's threshold for evictions. Unused images are removed earlier.
func almostFull(d diskspace.Space) bool { return d.Free < d.Size/10 }

// overShare reports whether a namespace has too much of the disk, while all namespaces together have total. A twentieth
// is always allowed, or else everyone would have too much of a full disk.
func overShare(d diskspace.Space, namespace api.Root, own, total int64) bool {
	return own > d.Size/20 && !share.Hard(total+d.Free).UnlessSingleTeam(namespace)(own, total, 0)
}

// diskPressure keeps one namespace from filling a file system that is almost full. See the client's DESIGN.md.
type diskPressure struct {
	measuredAt time.Time
	free       int64                   // at measuredAt
	baseline   map[string]int64        // by path: the size from which an area's growth is counted
	blocked    map[api.Root]api.Reason // the namespaces that may not start anything
}

func (p *diskPressure) due(d diskspace.Space, now time.Time) bool {
	return now.Sub(p.measuredAt) >= diskRemeasure || max(d.Free-p.free, p.free-d.Free) > d.Size/400
}

// excess returns the bytes for which an area is to blame: all of its scratch files, or the growth of its data.
func (p *diskPressure) excess(a diskArea) int64 {
	if a.scratch {
		return a.bytes
	}
	return a.bytes - p.baseline[a.path]
}

// update records a measurement. It returns the areas whose writers must stop, and blocks their namespace.
func (p *diskPressure) update(d diskspace.Space, areas []diskArea) []diskArea {
	before := p.baseline
	p.baseline = map[string]int64{}
	own, excess, total := map[api.Root]int64{}, map[api.Root]int64{}, int64(0)
	for _, a := range areas {
		p.baseline[a.path] = a.bytes
		if n, ok := before[a.path]; ok {
			p.baseline[a.path] = min(n, a.bytes)
		}
		excess[a.namespace] += p.excess(a)
		own[a.namespace] += a.bytes + 1 // A namespace without files still shares the node.
		total += a.bytes + 1
	}
	worst, most := api.Root(""), d.Size/100 // Stopping instances for less would not help.
	for namespace, n := range excess {
		if n > most && overShare(d, namespace, own[namespace], total) {
			worst, most = namespace, n
		}
	}
	blocked := map[api.Root]api.Reason{}
	for namespace, n := range own {
		if namespace == worst || (p.blocked[namespace] != "" && overShare(d, namespace, n, total)) {
			blocked[namespace] = reason.DiskShare.New(string(namespace), n>>20)
		}
	}
	p.blocked = blocked
	stop := p.worstAreas(areas, worst, most)
	for _, a := range stop {
		p.baseline[a.path] = a.bytes
	}
	return stop
}

// worstAreas returns the fewest areas that make up three quarters of a namespace's excess.
func (p *diskPressure) worstAreas(areas []diskArea, namespace api.Root, excess int64) (worst []diskArea) {
	left := excess / 4 * 3
	byExcess := func(a, b diskArea) int { return cmp.Compare(p.excess(b), p.excess(a)) }
	for _, a := range slices.SortedFunc(slices.Values(areas), byExcess) {
		if a.namespace == namespace && left > 0 {
			worst = append(worst, a)
			left -= p.excess(a)
		}
	}
	return worst
}

// Run watches the file systems of the data directory, the container engine and the volumes until ctx is done.
func (w *Watcher) Run(ctx context.Context) {
	var found time.Time
	var pressures map[uint64]*diskPressure // by device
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
		spaces := make([]diskspace.Space, len(w.disks))
		for i := range w.disks {
			spaces[i] = w.measure(&w.disks[i])
		}
		w.cfg.Node.SetLowDisks(w.lowDisks())
		next, blocked := map[uint64]*diskPressure{}, map[api.Root]api.Reason{}
		for i, d := range w.disks {
			if d.data && !d.low.Level.Exceeds(api.DiskLow) {
				if err := w.ballast.take(ballastDir(w.cfg.Dir.Path()), spaces[i]); err != nil {
					w.cfg.Log.Debug("failed to set room aside for a console", "error", err)
				}
			}
			if !almostFull(spaces[i]) || !(d.data || d.engine) {
				continue
			}
			p := cmp.Or(pressures[d.device], &diskPressure{})
			if p.due(spaces[i], time.Now()) {
				w.relieveDisk(ctx, p, spaces[i], d.layers)
			}
			next[d.device] = p
			maps.Copy(blocked, p.blocked)
		}
		pressures = next
		w.blocked.Store(&blocked)
	}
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

// reclaim runs before instances are blamed. A large disk with a tenth left has plenty of room.
func (w *Watcher) reclaim() {
	const plenty = 5 << 30
	if w.cfg.Reclaim == nil {
		return
	}
	if d, err := w.cfg.SpaceOf(w.cfg.Dir.Path()); err == nil && almostFull(d) && d.Free < plenty {
		w.cfg.Reclaim(min(d.Size/10, plenty) - d.Free)
	}
}

// relieveDisk measures a disk that is almost full, and evicts the instances that are filling it.
func (w *Watcher) relieveDisk(ctx context.Context, p *diskPressure, d diskspace.Space, hasContainers bool) {
	areas := w.measureDisk(ctx, d, hasContainers)
	p.measuredAt = time.Now()
	p.free = d.Free
	for _, area := range p.update(d, areas) {
		p.measuredAt = time.Time{} // Look again soon, to see whether this was enough.
		ephemeralDisk := area.scratch && area.path != ""
		event := instance.Evicted{Reason: p.blocked[area.namespace], Final: ephemeralDisk}
		for _, id := range area.writers {
			w.cfg.Runner.Post(func(r *runner.Loop) { r.Evict(id, event) })
		}
		if ephemeralDisk && len(area.writers) == 0 {
			if err := dirtree.Remove(area.path); err != nil {
				w.cfg.Log.Warn("failed to remove an ended instance's ephemeral disk", "directory", area.path,
					"error", err)
			}
		}
	}
}

// CheckShare returns an error if the namespace was caught filling a disk, and still has too much of it.
func (w *Watcher) CheckShare(namespace api.Root) error {
	if blocked := w.blocked.Load(); blocked != nil && (*blocked)[namespace] != "" {
		return errors.New(wording.Reason((*blocked)[namespace]))
	}
	return nil
}
