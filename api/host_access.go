package api

import (
	"crypto/sha256"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"cube/api/brief"
)

// DefaultPidsLimit keeps a fork bomb in one container from filling the machine's process table. It is high enough for
// servers that use one thread per connection.
const DefaultPidsLimit = 4096

// HostAccessFix says how to allow host access for the namespace that is its only argument.
const HostAccessFix = `set host_access = ["%s"] in a node's client block, or start its agent with -host-access=%[1]s`

// defaultCapabilities are those that a container has unless it drops them: Docker's, without NET_RAW and MKNOD.
var defaultCapabilities = [...]string{"AUDIT_WRITE", "CHOWN", "DAC_OVERRIDE", "FOWNER", "FSETID", "KILL",
	"NET_BIND_SERVICE", "SETFCAP", "SETGID", "SETPCAP", "SETUID", "SYS_CHROOT"}

// LinuxCapability returns the usual spelling of a capability's name, such as CHOWN for cap_chown.
func LinuxCapability(name string) string { return strings.TrimPrefix(strings.ToUpper(name), "CAP_") }

// IsTimeZoneMount reports whether an entry of host_paths only shows the node's time zone.
func IsTimeZoneMount(entry string) bool {
	return entry == "/etc/localtime:/etc/localtime:ro" || entry == "/etc/timezone:/etc/timezone:ro"
}

// HostSettings names the settings in a config block of the docker driver that are host access, such as
// "cap_add NET_ADMIN". They need CapHost, and a node that allows them.
//
// A setting counts as host access unless it is known to be harmless. That covers new options, and values with runtime
// variables.
func HostSettings(config map[string]any) (settings []string) {
	for _, option := range sortedKeys(config) {
		for _, value := range optionEntries(config[option]) {
			if !isHarmlessOption(option, value) {
				settings = append(settings, strings.TrimSuffix(option+" "+shortSetting(value), " true"))
			}
		}
	}
	return settings
}

// shortSetting shortens a long value. Values that differ stay different, because consent to one doesn't cover another.
func shortSetting(value string) string {
	if len(value) <= maxKey {
		return value
	}
	const hashDigits = 32 // %.16x prints 16 bytes
	sum := sha256.Sum256([]byte(value))
	return fmt.Sprintf("%s%.16x", brief.Text(value, maxKey-hashDigits), sum)
}

// optionEntries returns the elements of a list, the keys of a map, or a single value as text.
func optionEntries(value any) []string {
	if list, ok := OptionStrings(value); ok {
		return list
	}
	if pairs, ok := OptionStringMap(value); ok {
		return sortedKeys(pairs)
	}
	if n, ok := OptionInt(value); ok {
		value = n
	}
	return []string{fmt.Sprint(value)}
}

func isHarmlessOption(option, value string) bool {
	switch option {
	case "allow_setuid", "cap_drop", "container_name", "cpuset", "dns", "dns_options", "dns_search", "domainname",
		"entrypoint", "extra_hosts", "force_pull", "group_add", "hostname", "init", "labels", "log_max_files",
		"log_max_size", "read_only", "runtime", "shm_size", "stdin_open", "tmpfs", "tty", "ulimits", "unset_env":
		return true
	case "cap_add":
		return slices.Contains(defaultCapabilities[:], LinuxCapability(value))
	case "cgroupns_mode", "ipc_mode", "network_mode":
		return slices.Contains([]string{"", ModeNone, "private", "shareable"}, value) ||
			strings.HasPrefix(value, modeTask)
	case "host_paths":
		return IsTimeZoneMount(value)
	case "pids_limit":
		n, _ := strconv.Atoi(value)
		return n > 0 && n <= DefaultPidsLimit
	case "privileged":
		return value == "false"
	case "security_opt":
		name, _ := SplitSecurityOption(value)
		return name == NoNewPrivileges
	case "sysctls":
		return SafeSysctl(value)
	}
	return false
}

// HostAccess names all settings with which the task's containers reach their node; see HostSettings. Release steps and
// consoles have the task's own settings.
func (t *Task) HostAccess() []string {
	if t.Driver != DefaultDriver {
		return nil
	}
	settings := append(HostSettings(t.Config), NetworkHostSettings(t.Networks)...)
	for i := range t.Parts {
		p := &t.Parts[i]
		for _, setting := range HostSettings(p.Config) {
			settings = append(settings, fmt.Sprintf("%s in %s %q", setting, p.Kind, p.Name))
		}
	}
	return settings
}

// HostUse says through what the task can use the node's own files or credentials, or returns "" if it can't.
func (t *Task) HostUse() string {
	settings := t.HostAccess()
	switch {
	case TraitsOf(t.Driver).HostFiles:
		return "the " + t.Driver + " driver"
	case t.Metadata:
		return "the metadata service"
	case len(settings) > 0:
		return "host access (" + brief.List(settings, 3) + ")"
	}
	return ""
}

// ReachesHost reports whether the task can use the node's own files or credentials.
func (t *Task) ReachesHost() bool { return t.HostUse() != "" }
