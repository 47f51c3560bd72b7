package agent

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path"
	"slices"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"cube/client/network/edge/vip"
	"cube/internal/lib/diskspace"
	"cube/internal/model"
)

const (
	// syncSamples is the number of test writes. The median is reported so that a single stall doesn't skew the result.
	syncSamples = 9
	// syncBudget limits the time spent sampling a slow disk.
	syncBudget       = 2 * time.Second
	systemctlTimeout = 2 * time.Second
)

// hostMeasurer returns the function that the server and the client use to collect host facts.
func (a *Agent) hostMeasurer() func(context.Context, model.HostQuery) model.HostFacts {
	measure, started := a.cfg.MeasureHost, time.Now()
	if measure == nil {
		measure = measureHost
	}
	return func(ctx context.Context, q model.HostQuery) model.HostFacts {
		facts := measure(ctx, q)
		if skew := a.cfg.Server.Faults.ClockSkew; skew != nil {
			facts.Clock = facts.Clock.Add(skew())
		}
		facts.Uptime = time.Since(started)
		return facts
	}
}

// machineNetworks lists the networks that the cluster's range must avoid.
func (a *Agent) machineNetworks() model.MachineNetworks {
	if a.cfg.MachineNetworks != nil {
		return a.cfg.MachineNetworks()
	}
	list, err := vip.MachineNetworks()
	if err != nil {
		a.logger.Warn("cannot tell whether the cluster's range is free on this machine", "error", err)
	}
	return list
}

// measureHost collects facts about this machine. Facts that can't be read are left at zero.
func measureHost(ctx context.Context, q model.HostQuery) model.HostFacts {
	f := model.HostFacts{Clock: time.Now(), BootID: readText("/proc/sys/kernel/random/boot_id")}
	if space, _ := diskspace.Of(q.DataDir); space.InMemory {
		f.MemoryMount = diskspace.MountPoint(q.DataDir)
	}
	var err error
	f.SyncTime, err = probeWrites(q.DataDir, q.Sync)
	if err != nil {
		f.WriteError = err.Error()
	}
	f.Files = openFiles()
	f.Memory = parseMemory(readText("/proc/meminfo"))
	f.Connections = model.Utilization{Used: readNumber("/proc/sys/net/netfilter/nf_conntrack_count"),
		Total: readNumber("/proc/sys/net/netfilter/nf_conntrack_max")}
	f.Unit = systemdUnit(ctx)
	f.Took = time.Since(f.Clock)
	return f
}

func readText(path string) string {
	b, _ := os.ReadFile(path) // A missing file means that the fact is unknown.
	return strings.TrimSpace(string(b))
}

func readNumber(path string) uint64 {
	n, _ := strconv.ParseUint(readText(path), 10, 64) // 0 means unknown
	return n
}

// probeWrites checks that dir is writable. If sync is set, it also returns the median time to write and sync a block.
func probeWrites(dir string, sync bool) (time.Duration, error) {
	file, err := os.CreateTemp(dir, ".probe-")
	if err != nil {
		return 0, writeFailure(dir, err)
	}
	defer file.Close()
	// Unlink the file first so that it isn't left behind after a crash.
	if err := os.Remove(file.Name()); err != nil {
		return 0, writeFailure(dir, err)
	}
	block := make([]byte, 4096)
	rand.Read(block) // Some file systems don't store zeros.
	var samples []time.Duration
	began := time.Now()
	for {
		start := time.Now()
		if _, err := file.WriteAt(block, 0); err != nil || !sync {
			return 0, writeFailure(dir, err)
		}
		if err := unix.Fdatasync(int(file.Fd())); err != nil {
			return 0, writeFailure(dir, err)
		}
		samples = append(samples, time.Since(start))
		if len(samples) >= syncSamples || time.Since(began) >= syncBudget {
			break
		}
	}
	slices.Sort(samples)
	return samples[(len(samples)-1)/2], nil
}

// writeFailure replaces the name of the temporary file in err with dir. It returns nil if err is nil.
func writeFailure(dir string, err error) error {
	if errno, ok := errors.AsType[unix.Errno](err); ok {
		return fmt.Errorf("%s: %w", dir, errno)
	}
	return err
}

func openFiles() model.Utilization {
	var limit unix.Rlimit
	if unix.Getrlimit(unix.RLIMIT_NOFILE, &limit) != nil {
		return model.Utilization{}
	}
	open, err := os.ReadDir("/proc/self/fd")
	if errors.Is(err, unix.EMFILE) {
		return model.Utilization{Used: limit.Cur, Total: limit.Cur}
	}
	return model.Utilization{Used: uint64(len(open)), Total: limit.Cur}
}

// parseMemory parses the contents of /proc/meminfo.
func parseMemory(meminfo string) model.Utilization {
	values := map[string]uint64{}
	for line := range strings.Lines(meminfo) {
		var name string
		var kib uint64
		if _, err := fmt.Sscan(line, &name, &kib); err == nil {
			values[name] = kib << 10
		}
	}
	available, ok := values["MemAvailable:"]
	if !ok {
		return model.Utilization{}
	}
	total := values["MemTotal:"]
	return model.Utilization{Used: total - min(available, total), Total: total}
}

// systemdUnit asks systemd for the effective settings of the agent's service, which include all drop-in files.
func systemdUnit(ctx context.Context) model.SystemdUnit {
	name := serviceName(readText("/proc/self/cgroup"))
	if name == "" {
		return model.SystemdUnit{}
	}
	ctx, cancel := context.WithTimeout(ctx, systemctlTimeout)
	defer cancel()
	out, err := exec.CommandContext(ctx, "systemctl", "show", "--property=Id,MainPID,KillMode,Restart,UnitFileState",
		"--", name).Output()
	if err != nil {
		return model.SystemdUnit{}
	}
	return parseUnit(string(out), os.Getpid())
}

// serviceName returns the systemd service name parsed from /proc/PID/cgroup, or "" if there is none.
func serviceName(cgroups string) string {
	for line := range strings.Lines(cgroups) {
		if name := path.Base(strings.TrimSpace(line)); strings.HasSuffix(name, ".service") {
			return name
		}
	}
	return ""
}

// parseUnit parses the output of 'systemctl show'. It returns the zero value if the service's main process is not pid,
// for example if a CI runner has started the agent.
func parseUnit(output string, pid int) model.SystemdUnit {
	values := map[string]string{}
	for line := range strings.Lines(output) {
		key, value, _ := strings.Cut(strings.TrimSpace(line), "=")
		values[key] = value
	}
	if values["MainPID"] != strconv.Itoa(pid) {
		return model.SystemdUnit{}
	}
	return model.SystemdUnit{Name: values["Id"], KillMode: values["KillMode"], Restart: values["Restart"],
		UnitFileState: values["UnitFileState"]}
}
