// Package cgroup reads the resource usage of cgroups.
package cgroup

import (
	"bufio"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"cube/client/driver"
)

// Root is where cgroups are mounted.
const Root = "/sys/fs/cgroup"

// Group contains the directories of a cgroup. In version 2, both fields are the same directory. Version 1 has one
// directory for each controller.
type Group struct {
	Memory string // directory of the memory controller
	CPU    string // directory of the CPU accounting controller
}

// Of returns the cgroup of a process. file is the process's cgroup file, such as /proc/1/cgroup, and root is where
// cgroups are mounted. ok is false if the group is unknown.
func Of(file, root string) (g Group, ok bool) {
	f, err := os.Open(file)
	if err != nil {
		return g, false
	}
	defer f.Close()
	unified := ""
	for s := bufio.NewScanner(f); s.Scan(); {
		parts := strings.SplitN(s.Text(), ":", 3) // ID:controllers:path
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
	if g == (Group{}) && unified != "" { // if both versions are mounted, version 1 has the controllers
		g = Group{Memory: unified, CPU: unified}
	}
	return g, g.Memory != "" && g.CPU != ""
}

// Usage reads the group's counters. The memory usage excludes file caches that were not used recently, because the
// kernel can reclaim them. ok is false if there are no counters, for example because the group no longer exists.
func (g Group) Usage() (u driver.Usage, ok bool) {
	u.At = time.Now()
	if g.Memory == "" || g.CPU == "" {
		return u, false
	}
	if memory, ok := readCounter(g.Memory, "memory.current", ""); ok {
		files, _ := readCounter(g.Memory, "memory.stat", "inactive_file")
		used, counted := readCounter(g.CPU, "cpu.stat", "usage_usec")
		u.CPU, u.Memory = time.Duration(used)*time.Microsecond, max(0, memory-files)
		return u, counted
	}
	memory, counted := readCounter(g.Memory, "memory.usage_in_bytes", "")
	files, _ := readCounter(g.Memory, "memory.stat", "total_inactive_file")
	used, counts := readCounter(g.CPU, "cpuacct.usage", "")
	u.CPU, u.Memory = time.Duration(used), max(0, memory-files)
	return u, counted && counts
}

// readCounter reads an integer from a cgroup file. If name is set, it reads the value of that key; otherwise the file
// must contain a single number.
func readCounter(dir, file, name string) (n int64, ok bool) {
	text, err := os.ReadFile(filepath.Join(dir, file))
	if err != nil {
		return 0, false
	}
	for line := range strings.Lines(string(text)) {
		value := strings.TrimSpace(line)
		if name != "" {
			var found bool
			if value, found = strings.CutPrefix(value, name+" "); !found {
				continue
			}
		}
		n, err := strconv.ParseInt(value, 10, 64)
		return n, err == nil
	}
	return 0, false
}
