package sandbox

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"github.com/moby/profiles/seccomp"
	"github.com/opencontainers/runtime-spec/specs-go"
	"golang.org/x/sys/unix"

	"cube/client/driver"
	"cube/client/driver/cgroup"
	"cube/client/driver/supervised"
)

// pidsLimit is the number of processes and threads in a sandbox. Containers have the same limit.
const pidsLimit = 4096

// ociConfig describes a sandbox to runc. It is written to disk, so it has neither the command nor its environment.
func (i *isolation) ociConfig(dir, name string, user sandboxUser, c *driver.Config, command *Command,
) (*specs.Spec, error) {
	dir, err := filepath.Abs(dir)
	if err != nil {
		return nil, err
	}
	system, hidden := systemMounts(command.Mounts, i.hidden)
	mounts := slices.Concat(kernelMounts(c.Resources.MemoryLimit()), system, []specs.Mount{
		bind(i.executable, initPath, "bind", "ro"), bind(filepath.Join(dir, homeName), HomeDir, "bind")})
	mounts, err = withVolumes(filepath.Join(dir, rootName), mounts, c.Volumes)
	if err != nil {
		return nil, err
	}
	s := &specs.Spec{
		Version: "1.0.2", // what runc 1.0 and 1.1 implement
		Root:    &specs.Root{Path: rootName, Readonly: true},
		Mounts:  mounts,
		Process: &specs.Process{
			User: specs.User{UID: uint32(user.uid), GID: uint32(user.gid)},
			Args: []string{initPath, "supervise", initFlag},
			// These keep the init process from needing new threads, which it can't get at the process limit.
			Env: []string{"GOMAXPROCS=1", "GOGC=off"},
			// The task's directory is entered later, without runc's privileges and open files (CVE-2024-21626).
			Cwd:             "/",
			Capabilities:    &specs.LinuxCapabilities{},
			NoNewPrivileges: true,
			OOMScoreAdj:     new(cgroup.StartScore(c.Resources)),
		},
		Linux: &specs.Linux{
			CgroupsPath: "/cube/" + name,
			Namespaces: []specs.LinuxNamespace{{Type: specs.MountNamespace}, {Type: specs.PIDNamespace},
				{Type: specs.IPCNamespace}, {Type: specs.UTSNamespace}, {Type: specs.NetworkNamespace}},
			Sysctl: map[string]string{"net.ipv4.ip_unprivileged_port_start": "0", // as in a container
				"net.ipv4.ping_group_range": fmt.Sprint(user.gid, user.gid),
				driver.UnsentSysctl:         driver.MaxUnsentBytes},
			// The supervisor sets what limits it can. Without these, the sandbox must not start.
			Resources: &specs.LinuxResources{
				Memory:  &specs.LinuxMemory{Limit: new(c.Resources.MemoryLimit() << 20)},
				Pids:    &specs.LinuxPids{Limit: new(int64(pidsLimit))},
				Devices: []specs.LinuxDeviceCgroup{{Access: "rwm"}}, // denies all but /dev/null and the like
			},
			// Containers mask more, but only root could use the rest.
			MaskedPaths: append(hidden, "/proc/acpi", "/proc/asound", "/proc/interrupts", "/proc/keys",
				"/proc/latency_stats", "/proc/sched_debug", "/proc/scsi", "/sys/firmware",
				"/sys/devices/virtual/powercap"),
			ReadonlyPaths: []string{"/proc/sys"},
		},
	}
	if supervised.CgroupVersion(cgroup.Root) == "v2" {
		s.Linux.Namespaces = append(s.Linux.Namespaces, specs.LinuxNamespace{Type: specs.CgroupNamespace})
	}
	if err := addDevices(s, c.Devices, command.Devices); err != nil {
		return nil, err
	}
	s.Linux.Seccomp, err = seccomp.GetDefaultProfile(s)
	if err != nil {
		return nil, fmt.Errorf("failed to build the seccomp profile: %w", err)
	}
	// Allow only the machine's own system call interface. Each further one slows down every start.
	s.Linux.Seccomp.Architectures = nil
	return s, nil
}

// addDevices gives the sandbox's user its own files for the assigned devices, and for those at the given paths.
func addDevices(s *specs.Spec, assigned []driver.Device, paths []string) error {
	paths = slices.Clone(paths)
	for _, d := range assigned {
		if d.Vendor != "" {
			return fmt.Errorf("a sandbox can't use %s devices: use the docker driver", d.Vendor)
		}
		if d.Path != "" {
			paths = append(paths, deviceFiles(d.Path)...)
		}
	}
	slices.Sort(paths)
	for _, path := range slices.Compact(paths) {
		var stat unix.Stat_t
		err := unix.Stat(path, &stat)
		kind := map[uint32]string{unix.S_IFCHR: "c", unix.S_IFBLK: "b"}[stat.Mode&unix.S_IFMT]
		if err != nil || kind == "" {
			return fmt.Errorf("%s is not a device on this node", path)
		}
		major, minor := int64(unix.Major(stat.Rdev)), int64(unix.Minor(stat.Rdev))
		s.Linux.Devices = append(s.Linux.Devices, specs.LinuxDevice{Path: path, Type: kind, Major: major, Minor: minor,
			FileMode: new(os.FileMode(0o600)), UID: &s.Process.User.UID, GID: &s.Process.User.GID})
		s.Linux.Resources.Devices = append(s.Linux.Resources.Devices,
			specs.LinuxDeviceCgroup{Allow: true, Type: kind, Major: &major, Minor: &minor, Access: "rw"})
	}
	return nil
}

// deviceFiles returns path, or the devices in it if it is a directory.
func deviceFiles(path string) (files []string) {
	if info, err := os.Stat(path); err != nil || !info.IsDir() {
		return []string{path}
	}
	_ = filepath.WalkDir(path, func(file string, e os.DirEntry, err error) error { // returns only our errors
		if err == nil && e.Type()&os.ModeDevice != 0 {
			files = append(files, file)
		}
		return nil
	})
	return files
}
