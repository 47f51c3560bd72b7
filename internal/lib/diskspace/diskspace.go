// Package diskspace measures file systems, says when one is short of room, and sets room aside for a file.
package diskspace

import (
	"cmp"
	"path/filepath"

	"golang.org/x/sys/unix"

	"cube/api"
)

// Space describes a file system. Like df, it leaves out the blocks that are reserved for root.
type Space struct {
	Device             uint64
	Size, Free         int64 // bytes
	Inodes, FreeInodes int64 // 0 if the file system has no limit
	InMemory           bool
}

// Of describes the file system that has the path.
func Of(path string) (Space, error) {
	var fs unix.Statfs_t
	var stat unix.Stat_t
	if err := unix.Statfs(path, &fs); err != nil {
		return Space{}, err
	}
	err := unix.Stat(path, &stat)
	block := int64(fs.Bsize)
	return Space{
		Device: uint64(stat.Dev), Size: int64(fs.Blocks-fs.Bfree+fs.Bavail) * block, Free: int64(fs.Bavail) * block,
		Inodes: int64(fs.Files), FreeInodes: int64(min(fs.Ffree, fs.Files)), InMemory: inMemory(&fs),
	}, err
}

// Used returns the used fraction of the space, from 0 to 1.
func (s Space) Used() float64 { return float64(s.Size-s.Free) / float64(max(s.Size, 1)) }

// UsedInodes is like Used, for inodes.
func (s Space) UsedInodes() float64 {
	return float64(s.Inodes-s.FreeInodes) / float64(max(s.Inodes, 1))
}

// Shortage returns what the file system is short of, without the mount point. It returns the zero value if there is
// enough room. before is the previous result. Shortage keeps it while little has changed, so that a disk at a
// threshold isn't reported again for each file.
func (s Space) Shortage(before api.LowDisk) api.LowDisk {
	const typicalFile = 1 << 20 // lets inodes share the thresholds for bytes
	const maxInodes = 1 << 40   // keeps the products below from overflowing
	now := shortage(s.Free, s.Size, before.Level)
	inodes := shortage(min(s.FreeInodes, maxInodes)*typicalFile, min(s.Inodes, maxInodes)*typicalFile, before.Level)
	if inodes.Level.Exceeds(now.Level) {
		now = inodes
		now.Inodes = true
	}
	changed := max(now.Percent-before.Percent, before.Percent-now.Percent)
	sameShortage := now.Level == before.Level && now.Inodes == before.Inodes
	if sameShortage && changed < 2 {
		now.Percent = before.Percent
	}
	return now
}

// shortage considers both the share and the amount that is free, because a tenth of a large disk is still plenty.
func shortage(free, size int64, before api.DiskLevel) api.LowDisk {
	thresholds := []struct {
		level        api.DiskLevel
		limit, leave int64 // The level begins below limit, and ends at leave.
	}{
		{api.DiskFull, min(size/100, 100<<20), min(size/50, 200<<20)},
		{api.DiskCritical, min(size/100*3, 5<<30), min(size/100*4, 6<<30)},
		{api.DiskLow, min(size/10, 50<<30), min(size/100*11, 55<<30)},
	}
	for _, t := range thresholds {
		persists := free < t.leave && !t.level.Exceeds(before)
		if free < t.limit || persists {
			return api.LowDisk{Level: t.level, Percent: 100 - int(100*float64(free)/float64(size))}
		}
	}
	return api.LowDisk{}
}

// MountPoint returns the topmost parent of dir that is on the same device.
func MountPoint(dir string) string {
	abs, _ := filepath.Abs(dir)
	resolved, _ := filepath.EvalSymlinks(abs)
	dir = cmp.Or(resolved, abs, dir)
	for parent := filepath.Dir(dir); parent != dir; dir, parent = parent, filepath.Dir(parent) {
		var inner, outer unix.Stat_t
		if unix.Stat(dir, &inner) != nil || unix.Stat(parent, &outer) != nil || inner.Dev != outer.Dev {
			break
		}
	}
	return dir
}
