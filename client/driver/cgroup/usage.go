// Package cgroup reads what cgroups use, and holds the kernel settings that all drivers share.
package cgroup

import (
	"bufio"
	"context"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"cube/client/driver"
)

// Root is where cgroups are mounted.
const Root = "/sys/fs/cgroup"

// Group holds the paths to a cgroup's directories. Cgroup v1 has a separate directory per controller; in v2, both
// fields are the same.
type Group struct {
	Memory string // memory controller directory
	CPU    string // CPU accounting controller directory
}

// Finder is implemented by drivers that put their instances into cgroups.
type Finder interface {
	// Cgroup returns a running instance's group, or the zero value if it has none on this machine.
	Cgroup(ctx context.Context, h driver.Handle) (Group, error)
}

// Of returns the cgroup that a process belongs to, given the process's cgroup file (such as /proc/1/cgroup) and the
// cgroup mount point. It returns false if the cgroup cannot be determined.
func Of(file, root string) (g Group, ok bool) {
	f, err := os.Open(file)
	if err != nil {
		return g, false
	}
	defer f.Close()
	unified := ""
	lines := bufio.NewScanner(f)
	for lines.Scan() {
		parts := strings.SplitN(lines.Text(), ":", 3) // ID:controllers:path
		if len(parts) != 3 {
			continue
		}
		if parts[1] == "" {
			unified = filepath.Join(root, parts[2])
		}
		for c := range strings.SplitSeq(parts[1], ",") {
			switch c {
			case "memory":
				g.Memory = filepath.Join(root, c, parts[2])
			case "cpuacct":
				g.CPU = filepath.Join(root, c, parts[2])
			}
		}
	}
	if g == (Group{}) && unified != "" {
		// Use the unified hierarchy only if no v1 controllers were found. Hybrid hosts mount both, but attach the
		// controllers to v1.
		g = Group{Memory: unified, CPU: unified}
	}
	return g, g.Memory != "" && g.CPU != ""
}

// Usage reads the group's counters. Memory usage excludes the page cache, which the kernel can reclaim even if it is
// active. Shared memory and tmpfs files do count. ok is false if the counters are unavailable, for example because the
// group no longer exists.
func (g Group) Usage() (u driver.Usage, ok bool) {
	u.At = time.Now()
	if g.Memory == "" || g.CPU == "" {
		return u, false
	}
	if memory, ok := readCounter(g.Memory, "memory.current", ""); ok {
		files := g.pageCache("")
		used, hasCPU := readCounter(g.CPU, "cpu.stat", "usage_usec")
		u.CPU = time.Duration(used) * time.Microsecond
		u.Memory = max(0, memory-files)
		return u, hasCPU
	}
	memory, hasMemory := readCounter(g.Memory, "memory.usage_in_bytes", "")
	files := g.pageCache("total_")
	used, hasCPU := readCounter(g.CPU, "cpuacct.usage", "")
	u.CPU = time.Duration(used)
	u.Memory = max(0, memory-files)
	return u, hasMemory && hasCPU
}

// pageCache returns the size of the group's page cache. In cgroup v1, the counters that cover subgroups have a prefix.
func (g Group) pageCache(prefix string) int64 {
	stat, _ := os.ReadFile(filepath.Join(g.Memory, "memory.stat")) // The group may be gone.
	active, _ := parseCounter(stat, prefix+"active_file")
	inactive, _ := parseCounter(stat, prefix+"inactive_file")
	return active + inactive
}

// OOMKills returns how many of the group's processes the kernel has killed for lack of memory.
func (g Group) OOMKills() int64 {
	if g.Memory == "" {
		return 0
	}
	n, ok := readCounter(g.Memory, "memory.events", "oom_kill")
	if !ok {
		n, _ = readCounter(g.Memory, "memory.oom_control", "oom_kill") // cgroup v1
	}
	return n
}

// readCounter reads an integer from a cgroup file. If name is set, it reads the value of that key; otherwise the file
// must contain a single number.
func readCounter(dir, file, name string) (n int64, ok bool) {
	text, err := os.ReadFile(filepath.Join(dir, file))
	if err != nil {
		return 0, false
	}
	return parseCounter(text, name)
}

func parseCounter(text []byte, name string) (n int64, ok bool) {
	for line := range strings.Lines(string(text)) {
		value := strings.TrimSpace(line)
		if name != "" {
			var found bool
			value, found = strings.CutPrefix(value, name+" ")
			if !found {
				continue
			}
		}
		n, err := strconv.ParseInt(value, 10, 64)
		return n, err == nil
	}
	return 0, false
}
