package process

import (
	"fmt"
	"os"
	"strconv"
	"strings"
	"time"
)

// Usage is the resource usage of a process.
type Usage struct {
	CPU      time.Duration // user and system time, with 10 ms resolution
	RSS      int64         // resident memory in bytes
	AnonRSS  int64         // the part of RSS that is not mapped from files such as the binary
	PeakRSS  int64         // peak resident memory in bytes
	Threads  int
	OpenFDs  int
	Switches int64 // voluntary and involuntary context switches on the main thread
}

// ReadUsage returns the resource usage of the running process with the given PID.
func ReadUsage(pid int) (Usage, error) {
	dir := fmt.Sprintf("/proc/%d/", pid)
	stat, err := os.ReadFile(dir + "stat")
	if err != nil {
		return Usage{}, fmt.Errorf("failed to read the usage of process %d: %w", pid, err)
	}
	status, err := os.ReadFile(dir + "status")
	if err != nil {
		return Usage{}, fmt.Errorf("failed to read the usage of process %d: %w", pid, err)
	}
	u, err := parseUsage(string(stat), string(status))
	if err != nil {
		return Usage{}, fmt.Errorf("failed to read the usage of process %d: %w", pid, err)
	}
	if fds, err := os.ReadDir(dir + "fd"); err == nil {
		u.OpenFDs = len(fds)
	}
	return u, nil
}

// parseUsage parses /proc/PID/stat and /proc/PID/status. On all Linux systems that Go supports, stat counts time in
// ticks of 10 ms.
func parseUsage(stat, status string) (u Usage, err error) {
	fields := strings.Fields(stat[strings.LastIndex(stat, ")")+1:]) // the command name may contain spaces
	if len(fields) < 13 {
		return u, fmt.Errorf("/proc/PID/stat has %d fields after the name", len(fields))
	}
	for _, f := range fields[11:13] {
		n, err := strconv.ParseInt(f, 10, 64)
		if err != nil {
			return u, err
		}
		u.CPU += time.Duration(n) * 10 * time.Millisecond
	}
	for line := range strings.Lines(status) {
		key, value, _ := strings.Cut(line, ":")
		words := strings.Fields(value)
		if len(words) == 0 {
			continue
		}
		n, err := strconv.ParseInt(words[0], 10, 64)
		if err != nil {
			continue // not a number
		}
		switch key {
		case "VmRSS":
			u.RSS = n << 10
		case "RssAnon":
			u.AnonRSS = n << 10
		case "VmHWM":
			u.PeakRSS = n << 10
		case "Threads":
			u.Threads = int(n)
		case "voluntary_ctxt_switches", "nonvoluntary_ctxt_switches":
			u.Switches += n
		}
	}
	if u.RSS == 0 || u.PeakRSS == 0 {
		return u, fmt.Errorf("VmRSS or VmHWM is missing from /proc/PID/status: the process has exited")
	}
	return u, nil
}
