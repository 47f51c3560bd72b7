package cgroup

import (
	"errors"
	"io/fs"
	"iter"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"

	"cube/api"
	"cube/internal/lib/priority"
	"cube/internal/lib/sysmem"
)

// StartScore returns the out-of-memory score with which a task's program starts.
func StartScore(r api.Resources) int { return priority.TaskScore(r, 0, sysmem.Total()) }

// Score returns the out-of-memory score that the group's usage calls for. total is its parent's limit.
func (g Group) Score(r api.Resources, total int64) int {
	used, _ := readEither(g.Memory, "memory.current", "memory.usage_in_bytes")
	if used > r.Memory<<20 { // Above the reservation, it is worth the extra reads to subtract the page cache.
		u, _ := g.Usage()
		used = u.Memory
	}
	return priority.TaskScore(r, used, total)
}

// SetScore gives the score to all processes in the group and below it that the agent may change.
func (g Group) SetScore(score int) {
	_ = filepath.WalkDir(g.Memory, func(dir string, e fs.DirEntry, err error) error {
		if err != nil || !e.IsDir() {
			return nil // The group can go at any time, and so can its processes.
		}
		list, _ := os.ReadFile(filepath.Join(dir, "cgroup.procs"))
		for field := range strings.FieldsSeq(string(list)) {
			if pid, err := strconv.Atoi(field); err == nil {
				_ = priority.SetScore(pid, score)
			}
		}
		return nil
	})
}

func readEither(dir, v2, v1 string) (int64, bool) {
	if n, ok := readCounter(dir, v2, ""); ok {
		return n, true
	}
	return readCounter(dir, v1, "")
}

// NodeRanOut reports whether the latest out-of-memory kill in a cgroup had another cause than the group's own limit.
// name is a unique part of the group's path. Only the kernel's log still knows this once the group is gone, so the
// answer is false for an agent that may not read it.
func NodeRanOut(name string) bool { return name != "" && nodeRanOut(kernelLog, name) }

// killRecord matches the kernel's summary of a kill. It captures the group that was full, if any, and the victim's.
var killRecord = regexp.MustCompile(`^[^;]*;oom-kill:.*?,(?:global_oom|oom_memcg=([^,]*)),task_memcg=([^,]*),`)

func nodeRanOut(log iter.Seq[string], name string) (ranOut bool) {
	for record := range log {
		if !strings.Contains(record, name) {
			continue
		}
		m := killRecord.FindStringSubmatch(record)
		if m == nil {
			continue
		}
		fullGroup, victimGroup := m[1], m[2]
		if strings.Contains(victimGroup, name) {
			ranOut = !strings.Contains(fullGroup, name)
		}
	}
	return ranOut
}

// kernelLog yields the records that the kernel still has. An os.File would wait for more at the end.
func kernelLog(yield func(string) bool) {
	fd, err := unix.Open("/dev/kmsg", unix.O_RDONLY|unix.O_NONBLOCK|unix.O_CLOEXEC, 0)
	if err != nil {
		return
	}
	defer unix.Close(fd)
	record := make([]byte, 8192)
	for {
		n, err := unix.Read(fd, record)
		if errors.Is(err, unix.EPIPE) || errors.Is(err, unix.EINTR) { // EPIPE: the record was overwritten
			continue
		}
		if n <= 0 || !yield(string(record[:n])) {
			return
		}
	}
}
