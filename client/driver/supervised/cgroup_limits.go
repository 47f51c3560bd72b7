package supervised

import (
	"bufio"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"cube/api"
	"cube/client/driver/cgroup"
)

// group is an instance's cgroup. It consists of a single directory on cgroup v2 and one directory per controller on v1.
// The zero value means that the instance has no cgroup. In that case, no limits are enforced, and the instance's
// processes are tracked as descendants of the supervisor.
type group struct {
	root    string
	unified bool     // cgroup v2
	dirs    []string // the directory with the memory limit comes first
}

// controllers lists the cgroup v1 controllers in use. The "memory" and "cpu" controllers enforce limits, and "cpuacct"
// tracks usage.
var controllers = [...]string{"memory", "cpu", "cpuacct"}

// CgroupVersion returns "v1" or "v2" for the cgroup hierarchy mounted at root, or "" if it is missing or not writable.
func CgroupVersion(root string) string {
	var s unix.Statfs_t
	if err := unix.Statfs(root, &s); err != nil {
		return ""
	}
	if s.Type == unix.CGROUP2_SUPER_MAGIC {
		if unix.Access(root, unix.W_OK) == nil {
			return "v2"
		}
		return ""
	}
	for _, c := range controllers {
		if unix.Access(filepath.Join(root, c), unix.W_OK) != nil {
			return ""
		}
	}
	return "v1"
}

// groupNamed returns a cgroup that may not exist yet.
func groupNamed(root, name string) (g group) {
	switch CgroupVersion(root) {
	case "v2":
		g = group{root: root, unified: true, dirs: []string{filepath.Join(root, "cube", name)}}
	case "v1":
		g.root = root
		for _, c := range controllers {
			g.dirs = append(g.dirs, filepath.Join(root, c, "cube", name))
		}
	}
	return g
}

// newGroup creates a cgroup with the given limits. The returned error lists any limits that could not be set. If the
// group could not be created at all, newGroup returns the zero value.
func newGroup(root, name string, limits api.Resources) (group, error) {
	g := groupNamed(root, name)
	if len(g.dirs) == 0 {
		return g, errors.New("cgroups are not writable on this host")
	}
	if g.unified {
		// Each level of the hierarchy must enable the controllers for its children. Ignore errors here, since they will
		// surface when the limits are set.
		for _, d := range []string{root, filepath.Join(root, "cube")} {
			if err := os.MkdirAll(d, 0o755); err != nil {
				return group{}, fmt.Errorf("failed to create cgroup: %w", err)
			}
			for _, c := range controllers {
				_ = os.WriteFile(filepath.Join(d, "cgroup.subtree_control"), []byte("+"+c), 0)
			}
		}
	}
	for _, d := range g.dirs {
		if err := os.MkdirAll(d, 0o755); err != nil {
			g.remove()
			return group{}, fmt.Errorf("failed to create cgroup: %w", err)
		}
	}
	return g, g.limit(limits)
}

// limit sets the hard memory and swap limits and the CPU weight. It continues past failures and returns the combined
// errors.
func (g group) limit(limits api.Resources) error {
	set := func(dir int, file string, value int64) error {
		err := os.WriteFile(filepath.Join(g.dirs[dir], file), []byte(strconv.FormatInt(value, 10)), 0)
		if err != nil {
			return fmt.Errorf("failed to set %s: %w", file, err)
		}
		return nil
	}
	bytes, swap := limits.MemoryLimit()<<20, limits.Swap<<20
	if bytes <= 0 {
		return errors.New("memory must be positive")
	}
	if g.unified {
		weight := cgroup.CPUWeight(limits)
		return errors.Join(set(0, "memory.max", bytes), set(0, "memory.swap.max", swap), set(0, "cpu.weight", weight))
	}
	err := errors.Join(set(0, "memory.limit_in_bytes", bytes), set(1, "cpu.shares", cgroup.CPUShares(limits)))
	// cgroup v1 limits the sum of memory and swap. The file is missing if the kernel does not track swap usage.
	if refused := set(0, "memory.memsw.limit_in_bytes", bytes+swap); !errors.Is(refused, fs.ErrNotExist) {
		err = errors.Join(err, refused)
	}
	return err
}

// enter moves the calling thread into the group, so that the next child process starts there. It returns a function
// that moves the thread back. The calling goroutine must be locked to its thread. This method is a no-op on cgroup v2,
// where group.attributes is used instead.
func (g group) enter() (leave func() error, err error) {
	if g.unified || len(g.dirs) == 0 {
		return func() error { return nil }, nil
	}
	// On cgroup v1, a thread can be in a different group than its process, and a child process starts in the group of
	// the thread that creates it.
	current, err := currentGroups(g.root)
	if err != nil {
		return nil, err
	}
	thread := []byte(strconv.Itoa(unix.Gettid()))
	leave = func() error {
		var all error
		for _, c := range controllers {
			if err := os.WriteFile(filepath.Join(current[c], "tasks"), thread, 0); err != nil {
				all = errors.Join(all, fmt.Errorf("failed to leave cgroup: %w", err))
			}
		}
		return all
	}
	for _, d := range g.dirs {
		if err := os.WriteFile(filepath.Join(d, "tasks"), thread, 0); err != nil {
			return nil, errors.Join(fmt.Errorf("failed to join cgroup: %w", err), leave())
		}
	}
	return leave, nil
}

// attributes configures a child process to start inside the group on cgroup v2. The caller must call the returned
// function once the process has started.
func (g group) attributes(a *syscall.SysProcAttr) (done func(), err error) {
	if !g.unified {
		return func() {}, nil
	}
	d, err := os.Open(g.dirs[0])
	if err != nil {
		return nil, fmt.Errorf("failed to open cgroup: %w", err)
	}
	a.UseCgroupFD, a.CgroupFD = true, int(d.Fd())
	return func() { d.Close() }, nil
}

// currentGroups returns the directories of this process's own groups, keyed by controller. It only applies to cgroup
// v1.
func currentGroups(root string) (map[string]string, error) {
	f, err := os.Open("/proc/self/cgroup")
	if err != nil {
		return nil, fmt.Errorf("failed to find the agent's cgroups: %w", err)
	}
	defer f.Close()
	current := map[string]string{}
	lines := bufio.NewScanner(f)
	for lines.Scan() {
		parts := strings.SplitN(lines.Text(), ":", 3) // ID:controllers:path
		if len(parts) != 3 {
			continue
		}
		for c := range strings.SplitSeq(parts[1], ",") {
			current[c] = filepath.Join(root, c, parts[2])
		}
	}
	for _, c := range controllers {
		if current[c] == "" {
			return nil, fmt.Errorf("failed to find the agent's %s cgroup", c)
		}
	}
	return current, nil
}

// accounting returns the directories that contain the group's usage counters.
func (g group) accounting() cgroup.Group {
	switch len(g.dirs) {
	case 1:
		return cgroup.Group{Memory: g.dirs[0], CPU: g.dirs[0]}
	case len(controllers):
		return cgroup.Group{Memory: g.dirs[0], CPU: g.dirs[2]}
	}
	return cgroup.Group{}
}

// kill kills all processes in the group.
func (g group) kill() {
	for _, d := range g.dirs {
		if os.WriteFile(filepath.Join(d, "cgroup.kill"), []byte("1"), 0) == nil {
			continue
		}
		text, err := os.ReadFile(filepath.Join(d, "cgroup.procs"))
		if err != nil {
			continue // the group no longer exists
		}
		for field := range strings.FieldsSeq(string(text)) {
			if pid, err := strconv.Atoi(field); err == nil && pid > 0 {
				_ = unix.Kill(pid, unix.SIGKILL)
			}
		}
	}
}

// remove deletes the group. It fails silently if the group still contains a process. In that case, the group is deleted
// by a later call to this method or to newGroup.
func (g group) remove() {
	for _, d := range g.dirs {
		_ = unix.Rmdir(d)
	}
	if len(g.dirs) > 1 { // On cgroup v1, runc adds the group to all other hierarchies.
		root := filepath.Join(g.dirs[0], "../../..")
		hierarchies, _ := os.ReadDir(root)
		for _, h := range hierarchies {
			_ = unix.Rmdir(filepath.Join(root, h.Name(), "cube", filepath.Base(g.dirs[0])))
		}
	}
}

// destroy kills what a dead supervisor has left in the group, and tries for two seconds to remove the group.
func (g group) destroy() {
	for range 200 {
		g.kill()
		g.remove()
		if !slices.ContainsFunc(g.dirs, isDir) {
			return
		}
		time.Sleep(10 * time.Millisecond)
	}
}
