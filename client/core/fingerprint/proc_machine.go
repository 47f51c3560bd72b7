package fingerprint

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/c9s/goprocinfo/linux"
	"golang.org/x/sys/unix"

	"cube/api"
	"cube/internal/lib/diskspace"
)

// Machine reports the host's attributes, resources and load. Its methods must be safe for concurrent use.
type Machine interface {
	// Fingerprint returns the machine's attributes, such as kernel.name and cpu.arch, and its total resources. The
	// client calls it once at startup.
	Fingerprint(diskPath string) (attributes map[string]string, total api.Resources, err error)
	// Load returns the current load.
	Load(diskPath string) (*api.NodeLoad, error)
}

// ThisMachine returns the Machine on which the agent runs.
func ThisMachine() Machine { return &procMachine{root: "/"} }

const mib = 1 << 20

var _ Machine = (*procMachine)(nil)

// procMachine implements Machine by reading /proc with goprocinfo. gopsutil or procfs would increase the binary size
// without simplifying this code.
type procMachine struct {
	root string // "/", except in tests

	mu   sync.Mutex    // guards the fields below
	load *api.NodeLoad // latest measurement; nil if there is none
	at   time.Time     // time of the latest measurement
	cpu  linux.CPUStat // CPU counters from the latest measurement
}

func (m *procMachine) path(p string) string { return filepath.Join(m.root, p) }

// read calls one of goprocinfo's parsers and turns any panic into an error. The parsers panic on lines that are too
// short.
func read[T any](parse func(string) (*T, error), path string) (out *T, err error) {
	defer func() {
		if p := recover(); p != nil {
			out, err = nil, fmt.Errorf("failed to read %s: unexpected format: %v", path, p)
		}
	}()
	out, err = parse(path)
	if err != nil {
		return nil, fmt.Errorf("failed to read %s: %w", path, err)
	}
	return out, nil
}

// Fingerprint implements Machine. The reported disk capacity is the current amount of free space.
func (m *procMachine) Fingerprint(diskPath string) (map[string]string, api.Resources, error) {
	attrs := map[string]string{"cpu.arch": runtime.GOARCH, "kernel.name": runtime.GOOS}
	var total api.Resources
	stat, err := read(linux.ReadStat, m.path("proc/stat"))
	if err != nil {
		return nil, total, err
	}
	cores := max(1, len(stat.CPUStats))
	attrs["cpu.cores"] = strconv.Itoa(cores)
	memory, err := read(linux.ReadMemInfo, m.path("proc/meminfo"))
	if err != nil {
		return nil, total, err
	}
	_, free, err := diskMiB(diskPath)
	if err != nil {
		return nil, total, err
	}
	total = api.Resources{CPU: int64(cores) * 1000, Memory: int64(memory.MemTotal >> 10), Disk: roundDisk(free)}
	m.addOptional(attrs)
	return attrs, total, nil
}

// cpuModel returns the model name of the first processor, or "" if it is unknown.
func (m *procMachine) cpuModel() string {
	info, err := read(linux.ReadCPUInfo, m.path("proc/cpuinfo"))
	if err != nil || len(info.Processors) == 0 {
		return ""
	}
	return info.Processors[0].ModelName
}

// addOptional adds the attributes that are not available on every machine.
func (m *procMachine) addOptional(attrs map[string]string) {
	if name := m.cpuModel(); name != "" {
		attrs["cpu.model"] = name
	}
	if b, err := os.ReadFile(m.path("proc/sys/kernel/osrelease")); err == nil {
		attrs["kernel.version"] = strings.TrimSpace(string(b))
	}
	if b, err := os.ReadFile(m.path("proc/sys/kernel/hostname")); err == nil {
		attrs["hostname"] = strings.TrimSpace(string(b))
	}
	if b, err := os.ReadFile(m.path("etc/os-release")); err == nil {
		for line := range strings.Lines(string(b)) {
			key, value, _ := strings.Cut(strings.TrimSpace(line), "=")
			value = strings.Trim(value, `"'`)
			switch key {
			case "ID":
				attrs["os.name"] = value
			case "VERSION_ID":
				attrs["os.version"] = value
			}
		}
	}
	if v := m.cgroupVersion(); v != "" {
		attrs["cgroup.version"] = v
	}
}

// cgroupVersion returns "2" if the unified hierarchy has controllers, "1" if the controllers are mounted separately,
// and "" if there are no controllers. Some cgroup v1 hosts also mount a unified hierarchy with no controllers.
func (m *procMachine) cgroupVersion() string {
	controllers, err := os.ReadFile(m.path("sys/fs/cgroup/cgroup.controllers"))
	if err == nil && len(strings.Fields(string(controllers))) > 0 {
		return "2"
	}
	for _, controller := range []string{"memory", "cpu", "cpu,cpuacct"} {
		if _, err := os.Stat(m.path("sys/fs/cgroup/" + controller)); err == nil {
			return "1"
		}
	}
	return ""
}

// diskMiB returns the size of the file system containing path and the space available to unprivileged processes. Like
// df, it leaves out the blocks that are reserved for root.
func diskMiB(path string) (total, available int64, err error) {
	for {
		space, err := diskspace.Of(path)
		if err == nil {
			return space.Size / mib, space.Free / mib, nil
		}
		// The directory does not exist yet. It will be on the same file system as its parent.
		if parent := filepath.Dir(path); errors.Is(err, unix.ENOENT) && parent != path {
			path = parent
			continue
		}
		return 0, 0, fmt.Errorf("failed to get disk usage for %s: %w", path, err)
	}
}

// minLoadInterval is the minimum time between load measurements. At shorter intervals, the sampling itself would
// dominate the measured CPU usage.
const minLoadInterval = time.Second

// Load implements Machine. Results are cached for minLoadInterval. The CPU usage is the average since the previous
// measurement.
func (m *procMachine) Load(diskPath string) (*api.NodeLoad, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	now := time.Now()
	if m.load == nil || now.Sub(m.at) >= minLoadInterval {
		load, cpu, err := m.measure(diskPath)
		if err != nil {
			return nil, err
		}
		load.CPU = cpuUsage(m.cpu, *cpu, load.CPUTotal)
		m.load = load
		m.cpu = *cpu
		m.at = now
	}
	load := *m.load
	return &load, nil
}

// measure returns the node's load (excluding CPU usage) and the current CPU counters.
func (m *procMachine) measure(diskPath string) (*api.NodeLoad, *linux.CPUStat, error) {
	stat, err := read(linux.ReadStat, m.path("proc/stat"))
	if err != nil {
		return nil, nil, err
	}
	memory, err := read(linux.ReadMemInfo, m.path("proc/meminfo"))
	if err != nil {
		return nil, nil, err
	}
	load := &api.NodeLoad{
		CPUTotal:    int64(max(1, len(stat.CPUStats))) * 1000,
		MemoryTotal: int64(memory.MemTotal >> 10),
		Memory:      int64((memory.MemTotal - min(memory.MemAvailable, memory.MemTotal)) >> 10),
	}
	total, available, err := diskMiB(diskPath)
	if err != nil {
		return nil, nil, err
	}
	load.Disk, load.DiskTotal = total-available, total
	if avg, err := read(linux.ReadLoadAvg, m.path("proc/loadavg")); err == nil {
		load.Load1, load.Load5 = avg.Last1Min, avg.Last5Min
	}
	if up, err := read(linux.ReadUptime, m.path("proc/uptime")); err == nil {
		load.Uptime = up.GetTotalDuration()
	}
	return load, &stat.CPUStatAll, nil
}

// cpuUsage returns the average CPU usage between two samples, in the same unit as the given total capacity. Guest time
// is not added, because /proc/stat already includes it in user time.
func cpuUsage(before, after linux.CPUStat, total int64) int64 {
	busy := func(s linux.CPUStat) uint64 { return s.User + s.Nice + s.System + s.IRQ + s.SoftIRQ + s.Steal }
	b := int64(busy(after)) - int64(busy(before))
	idle := int64(after.Idle+after.IOWait) - int64(before.Idle+before.IOWait)
	if b <= 0 || b+idle <= 0 || idle < 0 {
		return 0
	}
	return total * b / (b + idle)
}

// DetectMachine detects the machine's attributes and resources. Of those, only the disk capacity changes later.
func (n *Node) DetectMachine() error {
	attributes, total, err := n.cfg.Machine.Fingerprint(n.cfg.DataDir)
	if err != nil {
		return fmt.Errorf("failed to detect this machine's resources: %w", err)
	}
	n.attributes = attributes
	n.total = total
	return nil
}
