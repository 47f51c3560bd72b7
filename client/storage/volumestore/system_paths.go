package volumestore

import (
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"cube/client/driver"
)

// engineData is Docker's default data directory. It contains the logs and environment of every container.
const engineData = "/var/lib/docker"

// isSystem reports whether write access to path would give a task control of the host.
func isSystem(path string) bool {
	return mountedByEntry(path) || path == "/dev" || path == "/etc" || within(path, "/proc") ||
		within(path, "/sys") || within(path, engineData) || slices.Contains(engineSockets(), path)
}

// mountedByEntry reports whether path is a standard directory that contains Cube's own files; see safeEntries. Only
// root can write to these directories, so nobody can replace an entry with a link while it is being mounted.
func mountedByEntry(path string) bool {
	return slices.Contains([]string{"/", "/run", "/var", "/var/lib", "/var/run"}, path)
}

// privateFor returns the directories that a volume with the given path must not overlap.
func (h *host) privateFor(path string) []string {
	return slices.DeleteFunc(slices.Clone(h.private), func(dir string) bool {
		switch path {
		case "/dev": // /dev is mounted without nested mounts such as /dev/shm.
			return slices.ContainsFunc(h.mounts, func(m hostMount) bool {
				return strings.HasPrefix(m.point, "/dev/") && within(dir, m.point)
			})
		case "/tmp": // Only agents that run in dev mode or without root keep files here.
			files, _ := filepath.Glob(filepath.Join(dir, "*"))
			return strings.HasSuffix(dir, "*") && len(files) == 0
		}
		return false
	})
}

// engineSockets returns the paths at which the container engine may be listening.
func engineSockets() []string {
	sockets := []string{"/var/run/docker.sock", "/run/docker.sock", "/run/containerd/containerd.sock",
		"/run/docker/containerd/containerd.sock"}
	if path, ok := strings.CutPrefix(os.Getenv("DOCKER_HOST"), "unix://"); ok && filepath.IsAbs(path) {
		sockets = append(sockets, filepath.Clean(path))
	}
	return sockets
}

// safeEntries returns a mount for each entry in v's directory, leaving out Cube's and Docker's own files. Mounting the
// whole directory and masking parts of it would be unsafe, because an image can use symlinks to redirect the masking
// mounts.
func (h *host) safeEntries(v driver.Volume) (mounts []driver.Volume) {
	hidden := append(slices.Clone(h.private), resolve(engineData), "/run/docker", "/run/containerd")
	for _, socket := range engineSockets() {
		hidden = append(hidden, resolve(socket))
	}
	entries, _ := os.ReadDir(v.Path) // Unreadable entries are skipped.
	for _, e := range entries {
		entry := v
		entry.Path = resolve(filepath.Join(v.Path, e.Name()))
		entry.Destination = filepath.Join(v.Destination, e.Name())
		info, err := os.Stat(entry.Path)
		volatile := slices.ContainsFunc([]string{"/dev", "/proc", "/run", "/sys", "/tmp"},
			func(dir string) bool { return overlap(entry.Path, dir) && !within(v.Path, dir) })
		if err != nil || volatile {
			continue
		}
		if !info.IsDir() && !info.Mode().IsRegular() {
			continue
		}
		if e.Type()&fs.ModeSymlink != 0 && v.Path != "/" {
			continue // Only follow links such as /bin, which belong to root.
		}
		switch {
		case exposed(entry.Path, hidden) == "":
			mounts = append(mounts, entry)
		case e.IsDir() && !slices.ContainsFunc(hidden, func(dir string) bool { return within(entry.Path, dir) }):
			mounts = append(mounts, h.safeEntries(entry)...)
		}
	}
	return mounts
}
