package diskpressure

import (
	"context"
	"slices"
	"time"

	"cube/api"
	"cube/client/driver"
	"cube/internal/lib/diskspace"
)

// findInterval is how often the file systems are looked up again. An engine can be upgraded, and its data moved.
const findInterval = time.Minute

// disk is a file system that the node writes to.
type disk struct {
	dir          string // one of the node's directories on it
	device       uint64
	data, engine bool // whether it has the data directory, and one of the engine's
	layers       bool // whether it has the containers' own files
	low          api.LowDisk
}

// findDisks updates the list of file systems. It keeps the engine's directories if the engine doesn't answer.
func (w *Watcher) findDisks(ctx context.Context, engine driver.DiskUser) {
	if dirs, err := engine.DataDirs(ctx); err == nil {
		w.engineDirs = dirs
	}
	dirs := append([]string{w.cfg.Dir.Path()}, w.engineDirs...)
	for _, v := range w.cfg.Node.Describe().Volumes {
		if !v.ReadOnly && !v.System {
			dirs = append(dirs, v.Path)
		}
	}
	var found []disk
	for n, dir := range dirs {
		space, err := w.cfg.SpaceOf(dir)
		if err != nil {
			continue
		}
		same := func(d disk) bool { return d.device == space.Device }
		i := slices.IndexFunc(found, same)
		if i < 0 {
			i = len(found)
			found = append(found, disk{dir: dir, device: space.Device, data: n == 0})
			if known := slices.IndexFunc(w.disks, same); known >= 0 {
				found[i].low = w.disks[known].low
			}
		}
		found[i].engine = found[i].engine || slices.Contains(w.engineDirs, dir)
		found[i].layers = found[i].layers || slices.Index(w.engineDirs, dir) == 0
	}
	w.disks = found[:min(len(found), api.MaxLowDisks)]
}

// measure updates what the disk is short of. It returns the zero value if the directory is gone.
func (w *Watcher) measure(d *disk) diskspace.Space {
	space, err := w.cfg.SpaceOf(d.dir)
	if err != nil {
		return diskspace.Space{}
	}
	mount := d.low.Mount
	d.low = space.Shortage(d.low)
	if d.low.Level == "" {
		return space
	}
	if mount == "" {
		mount = diskspace.MountPoint(d.dir)
	}
	d.low.Mount = mount
	return space
}

// lowDisks returns the disks that are short of room. What uses them is left out until a survey has found it.
func (w *Watcher) lowDisks() (low []disk) {
	for _, d := range w.disks {
		if d.low.Level != "" {
			d.low.Data = d.data
			d.low.Engine = d.engine
			low = append(low, d)
		}
	}
	return low
}
