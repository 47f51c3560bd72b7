package api

import (
	"math"
	"slices"
)

// DriverTraits describes what a driver needs and how its instances differ from those of other drivers. Other packages
// must check these traits instead of comparing driver names. The zero value describes a container driver that does not
// require an image.
type DriverTraits struct {
	NeedsImage   bool // tasks must set image
	NeedsCommand bool // tasks must set command, because there is no image to provide a default
	// Program means that instances are programs of the node, not containers. Tasks cannot have an image, sidecars or
	// hooks, and a node must enable the driver for each namespace.
	Program bool
	// HostFiles means that instances use the node's file system. Tasks cannot specify volume destinations.
	// Directory paths are passed to instances in environment variables.
	HostFiles bool
	// Sandboxed means that instances are isolated with runc, as a user that the node chooses.
	Sandboxed bool
	// Guest means that the program is a virtual machine.
	Guest bool
}

// HostNetwork reports whether instances share the node's network, and listen on their host ports instead of Port.To.
func (t DriverTraits) HostNetwork() bool { return t.Program && !t.Sandboxed }

// driverType is the static description of a driver.
type driverType struct {
	name string
	// Hidden drivers are only used in tests and benchmarks. They are omitted from messages and documentation.
	hidden  bool
	traits  DriverTraits
	options []DriverOption // sorted by name
}

// driverTypes lists all drivers. To add a driver, add an entry here, a package in client/driver, and a call to its
// constructor in agent/drivers.go.
var driverTypes = []driverType{
	{
		name:   "docker",
		traits: DriverTraits{NeedsImage: true},
		options: []DriverOption{
			{"allow_setuid", OptionBool, "Let programs such as sudo gain privileges within the container."},
			{"cap_add", OptionList, "Linux capabilities to add, such as NET_ADMIN."},
			{"cap_drop", OptionList, "Linux capabilities to drop, such as NET_RAW, or ALL."},
			{"cgroupns_mode", OptionString, "Cgroup namespace: host or private."},
			{"container_name", OptionString, "Name of the first instance's container in Docker, if the name is free."},
			{"cpuset", OptionString, "The cores that the container may use, such as 0-1."},
			{"device_cgroup_rules", OptionList, "Devices that the container may open, such as c 189:* rw."},
			{"devices", OptionList, "Device files of the node, as path[:destination][:permissions]."},
			{"dns", OptionList, "DNS servers to use instead of Cube's."},
			{"dns_options", OptionList, "Further options for resolv.conf."},
			{"dns_search", OptionList, "Further search domains."},
			{"domainname", OptionString, "Domain name of the container."},
			{"entrypoint", OptionList, "Override the image's entrypoint."},
			{"extra_hosts", OptionList, "Entries for /etc/hosts, in the form name:address."},
			{"force_pull", OptionBool, "Pull an image that has no digest even if it is already present."},
			{"group_add", OptionList, "Further groups of the container's user."},
			{"host_paths", OptionList, "Paths of the node to mount, as path:destination[:options]."},
			{"hostname", OptionString, "Hostname of the container."},
			{"init", OptionBool, "Run an init process as PID 1. Default: true, unless the image has its own."},
			{"ipc_mode", OptionString, "IPC namespace: host, private, shareable or none."},
			{"labels", OptionMap, "Labels for the container. The prefix \"cube.\" is reserved."},
			{"log_max_files", OptionNumber, "Maximum number of log files to keep (1 to 100)."},
			{"log_max_size", OptionSize, "Maximum size of a log file before it is rotated."},
			{"network_mode", OptionString, "Use the node's network (host), another task's (task:NAME), or none."},
			{"pid_mode", OptionString, "Set to host to see the node's processes."},
			{"pids_limit", OptionNumber, "Maximum number of processes and threads, or -1 for no limit. Default: 4096."},
			{"privileged", OptionBool, "Give the container all capabilities and devices."},
			{"read_only", OptionBool, "Make the root file system read-only."},
			{"runtime", OptionString, "Docker runtime, such as runsc. The node must allow it."},
			{"security_opt", OptionList, "Docker's security options, such as apparmor=unconfined."},
			{"shm_size", OptionSize, "Size of /dev/shm. Default: 64 MiB."},
			{"stdin_open", OptionBool, "Keep standard input open."},
			{"sysctls", OptionMap, "Kernel parameters that only affect the container, such as net.core.somaxconn."},
			{"tmpfs", OptionList, "Paths at which to mount an empty in-memory file system."},
			{"tty", OptionBool, "Give the program a terminal."},
			{"ulimits", OptionMap, "Process limits such as nofile, each as a number or as soft:hard."},
			{"unset_env", OptionList, "Variables of the image to remove."},
			{"userns_mode", OptionString, "Set to host to opt out of Docker's user namespace."},
			{"uts_mode", OptionString, "Set to host to share the node's hostname."},
		},
	},
	{
		name:   DriverExec,
		traits: DriverTraits{NeedsCommand: true, Program: true, Sandboxed: true},
	},
	{
		name:   DriverJava,
		traits: DriverTraits{Program: true, Sandboxed: true},
		options: []DriverOption{
			{"class", OptionString, "Main class. Default: the one in the jar's manifest."},
			{"class_path", OptionList, "Jars and directories in which to look for class."},
			{"jar", OptionString, "The artifact to run."},
			{"jvm_options", OptionList, "Options for the JVM."},
			{"version", OptionNumber, "Major version of Java. Default: the newest on the node."},
		},
	},
	{
		name:   DriverQEMU,
		traits: DriverTraits{Program: true, Sandboxed: true, Guest: true},
		options: []DriverOption{
			{"disk", OptionString, "The artifact to boot from."},
			{"emulate", OptionBool, "Run without KVM, which is much slower."},
			{"user_data", OptionString, "User data for cloud-init."},
			{"volume", OptionString, "The volume that keeps the disk. Default: changes are lost at a restart."},
		},
	},
	{
		name:   "raw_exec",
		traits: DriverTraits{NeedsCommand: true, Program: true, HostFiles: true},
	},
	{
		name:   "fake",
		hidden: true,
		options: []DriverOption{
			{"exit_code", OptionNumber, "Exit code of the instance."},
			{"host_paths", OptionList, "Paths of the node that the instance pretends to mount."},
			{"ignore_signal", OptionBool, "Ignore all signals except SIGKILL."},
			{"lines", OptionNumber, "Number of lines to print to stdout and stderr on startup."},
			{"oom", OptionBool, "Simulate an out-of-memory kill."},
			{"run_for", OptionDuration, "How long the instance runs before exiting. Default: until stopped."},
			{"start_delay", OptionDuration, "How long the instance takes to start."},
			{"start_error", OptionString, "Fail every start attempt with this error."},
			{"use_cpu", OptionNumber, "CPU usage in thousandths of a core."},
			{"use_memory", OptionNumber, "Memory usage in MiB."},
		},
	},
}

// Drivers returns the names of the drivers that tasks can use.
func Drivers() []string {
	var names []string
	for i := range driverTypes {
		if d := &driverTypes[i]; !d.hidden {
			names = append(names, d.name)
		}
	}
	return names
}

// TraitsOf returns a driver's traits. It returns the zero value for an unknown driver, which CheckOptions rejects.
func TraitsOf(driver string) DriverTraits {
	if d := driverNamed(driver); d != nil {
		return d.traits
	}
	return DriverTraits{}
}

// DriverOptions returns the options that a driver accepts in a task's config block, sorted by name. The boolean result
// is false if the driver does not exist. The caller must not modify the slice.
func DriverOptions(driver string) (options []DriverOption, known bool) {
	d := driverNamed(driver)
	if d == nil {
		return nil, false
	}
	return d.options, true
}

func driverNamed(name string) *driverType {
	i := slices.IndexFunc(driverTypes, func(d driverType) bool { return d.name == name })
	if i < 0 {
		return nil
	}
	return &driverTypes[i]
}

// OptionKind is the type of a driver option.
type OptionKind string

const (
	OptionString   OptionKind = "string"
	OptionBool     OptionKind = "bool"
	OptionNumber   OptionKind = "whole number"
	OptionList     OptionKind = "list of strings"
	OptionMap      OptionKind = "map of strings"
	OptionDuration OptionKind = `duration such as "10s"`
	OptionSize     OptionKind = `size such as "10MiB"`
)

// DriverOption is an option in a task's config block.
type DriverOption struct {
	Name string
	Kind OptionKind
	Doc  string // one-sentence description
}

// OptionInt converts an integer decoded from HCL, JSON or msgpack to an int64.
func OptionInt(v any) (int64, bool) {
	switch n := v.(type) {
	case int:
		return int64(n), true
	case int64:
		return n, true
	case uint64:
		return int64(n), n <= math.MaxInt64
	case float64:
		const exactLimit = 1 << 53 // A float64 can represent every integer below this.
		return int64(n), n == math.Trunc(n) && math.Abs(n) < exactLimit
	}
	return 0, false
}

// OptionStrings converts a list decoded from HCL, JSON or msgpack to a []string.
func OptionStrings(v any) ([]string, bool) {
	switch l := v.(type) {
	case []string:
		return l, true
	case []any:
		out := make([]string, len(l))
		for i, e := range l {
			s, ok := e.(string)
			if !ok {
				return nil, false
			}
			out[i] = s
		}
		return out, true
	}
	return nil, false
}

// OptionStringMap converts a map decoded from HCL, JSON or msgpack to a map[string]string.
func OptionStringMap(v any) (map[string]string, bool) {
	switch m := v.(type) {
	case map[string]string:
		return m, true
	case map[string]any:
		out := make(map[string]string, len(m))
		for k, e := range m {
			s, ok := e.(string)
			if !ok {
				return nil, false
			}
			out[k] = s
		}
		return out, true
	}
	return nil, false
}
