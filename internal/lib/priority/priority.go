// Package priority tells the kernel which processes matter most when the machine is short of memory or CPU.
//
// The kernel kills the process with the most points. A process gets one point for each thousandth of the memory that it
// uses, plus its score; see proc_pid_oom_score_adj(5). Children inherit the score.
package priority

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"cube/api"
)

const (
	// agent is the score of Cube's own processes. They are not exempt, so a leak in one can't freeze the machine.
	agent = -900
	// guaranteed is the score of a task that can't exceed its reservation. It is above that of an agent without root.
	guaranteed = 100
	// atReservation is the number of points that a task has when it uses exactly its reservation.
	atReservation = 900
	// Expendable is the score of a process that dies before all others, however small it is.
	Expendable = 1000
)

// TaskScore returns the score of a task that uses the given number of bytes, out of the machine's total.
//
// The reservation is taken off the score, so the kernel compares what processes use beyond it. That catches a burst
// that nobody has measured yet. Only a measurement catches many small processes that exceed the reservation together.
func TaskScore(r api.Resources, used, total int64) int {
	reserved := r.Memory << 20
	score := int(max(0, atReservation-reserved*1000/max(1, total)))
	switch {
	case r.MemoryLimit() == r.Memory:
		return min(score, guaranteed)
	case used > reserved:
		return Expendable
	}
	return score
}

// Score returns a process's score, or 0 if it has exited.
func Score(pid int) int { return readNumber(scoreFile(pid)) }

// SetScore changes a process's score. Going below the one that it inherited needs CAP_SYS_RESOURCE.
func SetScore(pid, score int) error { return writeNumber(scoreFile(pid), score) }

// Protect makes this process and its future children the last to be killed, if it has the right to.
func Protect() {
	if self := os.Getpid(); Score(self) > agent {
		_ = SetScore(self, agent)
	}
}

// Demote removes the agent's memory protection and CPU weight from a child that does heavy work which can be repeated.
// It skips the changes that the process has no permission for.
func Demote(pid int) {
	_ = SetScore(pid, Expendable)
	groups, _ := os.ReadFile(fmt.Sprintf("/proc/%d/cgroup", pid))
	if root := favoringHierarchy("/sys/fs/cgroup", string(groups)); root != "" {
		// The child gets a cgroup beside those of the tasks that aren't containers.
		dir := filepath.Join(root, "cube", "background")
		if err := os.MkdirAll(dir, 0o755); err == nil {
			_ = writeNumber(filepath.Join(dir, "cgroup.procs"), pid)
		}
	}
}

// favoringHierarchy returns the hierarchy in which a process has more than the default CPU weight, or "". groups is the
// content of /proc/PID/cgroup.
func favoringHierarchy(root, groups string) string {
	const defaultWeight = 100  // in cgroup v2
	const defaultShares = 1024 // in cgroup v1
	for line := range strings.Lines(groups) {
		_, rest, _ := strings.Cut(strings.TrimSpace(line), ":")
		controllers, path, _ := strings.Cut(rest, ":")
		if controllers == "" && readNumber(filepath.Join(root, path, "cpu.weight")) > defaultWeight {
			return root
		}
		v1 := filepath.Join(root, "cpu")
		controlsCPU := slices.Contains(strings.Split(controllers, ","), "cpu")
		if controlsCPU && readNumber(filepath.Join(v1, path, "cpu.shares")) > defaultShares {
			return v1
		}
	}
	return ""
}

func scoreFile(pid int) string { return fmt.Sprintf("/proc/%d/oom_score_adj", pid) }

func readNumber(file string) int {
	text, _ := os.ReadFile(file)
	n, _ := strconv.Atoi(strings.TrimSpace(string(text)))
	return n
}

func writeNumber(file string, n int) error { return os.WriteFile(file, []byte(strconv.Itoa(n)), 0) }
