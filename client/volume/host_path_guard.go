package volume

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"sync/atomic"

	"cube/api"
	"cube/client/driver"
)

// Guard keeps configured volumes from exposing more of the host than their paths suggest. It is safe for concurrent
// use.
type Guard struct {
	private []string
	static  atomic.Pointer[[]api.NodeVolume]
}

// NewGuard returns a Guard for the given configured volumes. The "private" argument lists the directories that must
// remain inaccessible to tasks. The last element of each path can be a pattern.
func NewGuard(private []string, static []api.NodeVolume) *Guard {
	g := &Guard{private: private}
	g.static.Store(&static)
	return g
}

// Mounts checks a volume's path and returns the mounts for it, with symbolic links resolved.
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
	// Docker before version 25 leaves nested mounts writable, and write access to /sys/fs/cgroup is enough to gain root
	// access.
	byEntry := mountedByEntry(v.Path)
	v.NonRecursive = byEntry || v.Path == "/dev" || v.ReadOnly && isSystem(v.Path)
	v.Path = resolve(v.Path)
	if byEntry {
		return h.safeEntries(v), nil
	}
	return []driver.Volume{v}, nil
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
	return g.checkParents(h, path)
}

// checkParents rejects a path that passes through a writable volume. A task could replace part of such a path with a
// symbolic link just before Docker mounts it.
func (g *Guard) checkParents(h *host, path string) error {
	for _, outer := range *g.static.Load() {
		writable := resolve(outer.Path)
		if outer.ReadOnly || outer.System || exposed(writable, h.privateFor(outer.Path)) != "" {
			continue // Tasks either can't write to this volume, or are trusted with the whole host.
		}
		for _, start := range []string{path, resolve(path)} {
			for dir := filepath.Dir(start); dir != "/"; dir = filepath.Dir(dir) {
				if within(resolve(dir), writable) {
					return fmt.Errorf("%s is inside volume %s, where tasks could replace it with a symlink: "+
						"use another path, or set read_only on volume %[2]s", path, outer.Name)
				}
			}
		}
	}
	return nil
}
