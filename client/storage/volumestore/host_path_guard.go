package volumestore

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"sync/atomic"

	"cube/api"
	"cube/client/driver"
)

// Guard keeps configured volumes and shared directories from exposing more of the host than their paths suggest. It is
// safe for concurrent use.
type Guard struct {
	private []string
	static  atomic.Pointer[[]api.NodeVolume]
	shared  atomic.Pointer[[]api.NodeVolume]
	fstab   string
	history writableHistory
}

// NewGuard returns a Guard for the given configured volumes. The "private" argument lists the directories that must
// remain inaccessible to tasks. The last element of each path can be a pattern. The Guard records the directories that
// tasks have had write access to in historyFile.
func NewGuard(private []string, static []api.NodeVolume, historyFile string) *Guard {
	g := &Guard{private: private, fstab: "/etc/fstab", history: writableHistory{file: historyFile}}
	g.static.Store(&static)
	g.SetShared(nil)
	return g
}

func (g *Guard) configured() []api.NodeVolume {
	return slices.Concat(*g.static.Load(), *g.shared.Load())
}

// Mounts checks a volume's path and returns the mounts for it, with symbolic links resolved. If the mount is writable,
// paths inside it are rejected until Release finds that the volume is no longer in use.
func (g *Guard) Mounts(v driver.Volume) ([]driver.Volume, error) {
	h, err := inspectHost(g.private)
	if err != nil {
		return nil, err
	}
	if err := g.check(h, v.Path); err != nil {
		return nil, err
	}
	if _, err := os.Stat(v.Path); err != nil { // Docker must not follow links that the agent couldn't check.
		return nil, err
	}
	real := resolve(v.Path)
	if !v.ReadOnly && !isSystem(v.Path) {
		if err := g.history.add(v.Source, real); err != nil {
			return nil, err
		}
	}
	// Docker before version 25 leaves nested mounts writable, and write access to /sys/fs/cgroup is enough to gain root
	// access.
	byEntry := mountedByEntry(v.Path)
	readOnlySystemPath := v.ReadOnly && isSystem(v.Path)
	v.NonRecursive = byEntry || v.Path == "/dev" || readOnlySystemPath
	v.Path = real
	if byEntry {
		return h.safeEntries(v), nil
	}
	return []driver.Volume{v}, nil
}

// Release allows paths inside formerly writable volumes again, once no instance writes to those volumes. The inUse
// callback must return true if an instance that is starting or running may have write access to the named volume. It
// must not call the Guard.
func (g *Guard) Release(inUse func(volume string) bool) error {
	return g.history.release(func(d writableDir) bool {
		// Skip volumes that are still writable, so that short-lived instances don't cause disk writes.
		stillWritable := slices.ContainsFunc(g.configured(), func(v api.NodeVolume) bool {
			return v.Name == d.Volume && !v.ReadOnly && resolve(v.Path) == d.Path
		})
		return !stillWritable && !inUse(d.Volume)
	})
}

// filter returns the volumes that are safe to use. The error explains why the others are not.
func (g *Guard) filter(volumes []api.NodeVolume) (safe []api.NodeVolume, problems error) {
	if len(volumes) == 0 {
		return nil, nil
	}
	h, err := inspectHost(g.private)
	if err != nil {
		return nil, err
	}
	for _, v := range volumes {
		if err := g.check(h, v.Path); err != nil {
			problems = errors.Join(problems, fmt.Errorf("volume %s: %w", v.Name, err))
		} else {
			safe = append(safe, v)
		}
	}
	return safe, problems
}

func (g *Guard) check(h *host, path string) error {
	if mountedByEntry(path) {
		return nil // see safeEntries
	}
	real := resolve(path)
	if dir := exposed(real, h.privateFor(path)); dir != "" {
		return fmt.Errorf("%s would expose Cube's own files in %s: choose another directory", path, dir)
	}
	unnamed := slices.DeleteFunc([]string{"/etc", "/proc", "/sys"}, func(dir string) bool { return within(path, dir) })
	if sockets := engineSockets(); !slices.Contains(sockets, path) {
		unnamed = append(unnamed, sockets...)
	}
	for _, system := range unnamed {
		if overlap(real, resolve(system)) {
			return fmt.Errorf("%s would expose %s: to mount %[2]s, use that exact path", path, system)
		}
	}
	steps := lookups(path)
	if err := g.checkParents(h, path, steps); err != nil {
		return err
	}
	return g.checkHistory(path, steps)
}

// checkParents rejects a path that passes through a writable volume. A task could replace part of such a path with a
// symbolic link just before Docker mounts it.
func (g *Guard) checkParents(h *host, path string, steps []lookup) error {
	for _, outer := range g.configured() {
		writable := resolve(outer.Path)
		if outer.ReadOnly || outer.System || exposed(writable, h.privateFor(outer.Path)) != "" {
			continue // Tasks either can't write to this volume, or are trusted with the whole host.
		}
		if slices.ContainsFunc(steps, func(l lookup) bool { return within(l.dir, writable) }) {
			return fmt.Errorf("%s is inside volume %s, where tasks could replace it with a symlink: use another path, or set read_only on volume %[2]s", path, outer.Name)
		}
	}
	return nil
}

// checkHistory is like checkParents for volumes that were writable in an earlier configuration.
func (g *Guard) checkHistory(path string, steps []lookup) error {
	dirs, err := g.history.list()
	if err != nil {
		return err
	}
	for _, outer := range dirs {
		for _, l := range steps {
			if !within(l.dir, outer.Path) {
				continue
			}
			if outer.Mounted {
				return fmt.Errorf("%s is inside %s, where a running instance could replace it with a symlink: stop the tasks that write to volume %s", path, outer.Path, outer.Volume)
			}
			if l.symlink {
				return fmt.Errorf("%s follows a symlink that a task may have created in volume %s (%s): use a path without symlinks", path, outer.Volume, outer.Path)
			}
		}
	}
	return nil
}
