package volumestore

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// host is a snapshot of the host's mounts and of the directories that Cube uses.
type host struct {
	private []string // directories that tasks must not access, with symlinks resolved
	mounts  []hostMount
}

// hostMount describes a mount. root is the directory within the file system, and point is the mount point.
type hostMount struct{ device, root, point, fsType string }

func inspectHost(private []string) (*host, error) {
	text, err := os.ReadFile("/proc/self/mountinfo")
	if err != nil {
		return nil, fmt.Errorf("failed to validate volume paths: %w", err)
	}
	h := &host{}
	unescape := strings.NewReplacer(`\040`, " ", `\011`, "\t", `\012`, "\n", `\134`, `\`)
	for line := range strings.Lines(string(text)) {
		if f := strings.Split(line, " "); len(f) > 4 { // See proc_pid_mountinfo(5) for the fields.
			h.mounts = append(h.mounts, hostMount{
				device: f[2],
				root:   unescape.Replace(f[3]),
				point:  unescape.Replace(f[4]),
				fsType: f[slices.Index(f, "-")+1],
			})
		}
	}
	for _, dir := range slices.Concat(private, runningAgentDirs()) {
		h.private = append(h.private, h.aliases(resolve(dir))...)
	}
	return h, nil
}

// mountOf returns the mount that holds path.
func (h *host) mountOf(path string) hostMount {
	var home hostMount
	for _, m := range h.mounts {
		if within(path, m.point) && len(m.point) >= len(home.point) {
			home = m
		}
	}
	return home
}

// aliases returns the given path plus any other paths that expose all or part of the same directory through bind
// mounts.
func (h *host) aliases(path string) []string {
	home := h.mountOf(path)
	inner := filepath.Join(home.root, strings.TrimPrefix(path, home.point))
	paths := []string{path}
	for _, m := range h.mounts {
		if m.device != home.device || m == home {
			continue
		}
		switch {
		case within(inner, m.root):
			paths = append(paths, filepath.Join(m.point, strings.TrimPrefix(inner, m.root)))
		case overlap(m.root, inner):
			paths = append(paths, m.point)
		}
	}
	return paths
}

// runningAgentDirs returns the directories that other agents on this machine have locked. Their data directories can be
// anywhere. Processes that this agent may not inspect are skipped.
func runningAgentDirs() (dirs []string) {
	locks, _ := os.ReadFile("/proc/locks")
	seen := map[string]bool{}
	for line := range strings.Lines(string(locks)) {
		f := strings.Fields(line)
		if len(f) < 5 || f[1] != "FLOCK" {
			continue
		}
		pid := f[4]
		if seen[pid] {
			continue
		}
		seen[pid] = true
		if args, _ := os.ReadFile("/proc/" + pid + "/cmdline"); !strings.Contains(string(args), "\x00agent\x00") {
			continue
		}
		files, _ := filepath.Glob("/proc/" + pid + "/fd/*")
		for _, fd := range files {
			path, _ := os.Readlink(fd)
			isAgentLock := strings.HasSuffix(path, "/server/lock") || strings.HasSuffix(path, "/client/lock")
			// A process in a container could report any path, so make sure that the path refers to the same file on the
			// host.
			if isAgentLock && sameFile(fd, path) {
				dirs = append(dirs, filepath.Dir(path))
			}
		}
	}
	slices.Sort(dirs)
	return dirs
}

func sameFile(a, b string) bool {
	x, errX := os.Stat(a)
	y, errY := os.Stat(b)
	return errX == nil && errY == nil && os.SameFile(x, y)
}

// exposed returns the first pattern that overlaps path, or "" if there is none.
func exposed(path string, patterns []string) string {
	for _, pattern := range patterns {
		if overlap(path, pattern) {
			return pattern
		}
	}
	return ""
}

// overlap reports whether path contains, or is inside, a directory that matches the pattern.
func overlap(path, pattern string) bool {
	if within(path, pattern) || within(pattern, path) {
		return true
	}
	parent, last := filepath.Split(pattern)
	rest, ok := strings.CutPrefix(path, parent)
	name, _, _ := strings.Cut(rest, "/")
	matches, _ := filepath.Match(last, name)
	return ok && matches
}

// within reports whether path is dir or is below it.
func within(path, dir string) bool { return dir == "/" || strings.HasPrefix(path+"/", dir+"/") }

// resolve resolves symlinks in the longest existing prefix of the path.
func resolve(path string) string {
	if real, err := filepath.EvalSymlinks(path); err == nil {
		return real
	}
	if filepath.Dir(path) == path {
		return path
	}
	return filepath.Join(resolve(filepath.Dir(path)), filepath.Base(path))
}

// lookup is one step of resolving a path.
type lookup struct {
	dir     string // the directory that is searched, with symlinks resolved
	symlink bool   // whether the entry is a symlink
}

// lookups returns the steps that the kernel takes to resolve an absolute path, including those for the targets of
// symlinks. Anyone who can write to one of the directories can redirect the path.
func lookups(path string) (steps []lookup) {
	const maxSymlinks = 255 // as in filepath.EvalSymlinks
	dir, rest := "/", strings.Split(path, "/")
	followed := 0
	for len(rest) > 0 && followed <= maxSymlinks {
		entry := filepath.Join(dir, rest[0])
		rest = rest[1:]
		if entry == dir {
			continue
		}
		target, err := os.Readlink(entry)
		steps = append(steps, lookup{dir: dir, symlink: err == nil})
		if err != nil {
			dir = entry
			continue
		}
		followed++
		if filepath.IsAbs(target) {
			dir = "/"
		}
		rest = append(strings.Split(target, "/"), rest...)
	}
	return steps
}
