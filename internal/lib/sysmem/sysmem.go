// Package sysmem tells how much memory a machine has. All sizes are in bytes.
package sysmem

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
)

// assumed is the memory of a machine without /proc/meminfo: that of the smallest ones that Cube is meant for.
const assumed = 1 << 30

// Total returns the machine's physical memory.
func Total() int64 {
	text, _ := os.ReadFile("/proc/meminfo")
	var kib int64
	if _, err := fmt.Sscanf(string(text), "MemTotal: %d kB", &kib); err != nil {
		return assumed
	}
	return kib << 10
}

// Limit returns the memory that this process can have: the machine's, or less if a cgroup says so, as in a container.
func Limit() int64 {
	groups, _ := os.ReadFile("/proc/self/cgroup")
	return CgroupLimit(memoryCgroup("/sys/fs/cgroup", string(groups)))
}

// CgroupLimit returns the memory that the cgroups in dir share: the machine's, or a lower limit on dir or above it.
func CgroupLimit(dir string) int64 {
	lowest := Total()
	for ; dir != filepath.Dir(dir); dir = filepath.Dir(dir) {
		for _, file := range []string{"memory.max", "memory.limit_in_bytes"} { // of cgroup v2 and v1
			text, _ := os.ReadFile(filepath.Join(dir, file))
			if limit, err := strconv.ParseInt(strings.TrimSpace(string(text)), 10, 64); err == nil {
				lowest = min(lowest, limit)
			}
		}
	}
	return lowest
}

// memoryCgroup returns the directory that has the memory controller's files. groups is the content of /proc/PID/cgroup.
func memoryCgroup(root, groups string) string {
	unified := root
	for line := range strings.Lines(groups) {
		_, rest, _ := strings.Cut(strings.TrimSpace(line), ":")
		controllers, path, _ := strings.Cut(rest, ":")
		if slices.Contains(strings.Split(controllers, ","), "memory") {
			return filepath.Join(root, "memory", path)
		}
		if controllers == "" {
			unified = filepath.Join(root, path)
		}
	}
	return unified
}
