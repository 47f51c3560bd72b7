package docker

import (
	"cmp"
	"os"
	"path"
	"slices"
	"strings"

	"github.com/docker/docker/api/types/container"

	"cube/api"
)

// passedOptions are the options that go to Docker much as they are. Many are host access; see checkHostConfig.
type passedOptions map[string]any

func (p passedOptions) flag(name string) bool { return p[name] == true }

func (p passedOptions) text(name string) string {
	text, _ := p[name].(string)
	return text
}

// list returns a copy, which is nil if the list is empty.
func (p passedOptions) list(name string) []string {
	list, _ := api.OptionStrings(p[name])
	return append([]string(nil), list...)
}

// apply changes Cube's defaults in h.
func (p passedOptions) apply(h *container.HostConfig) {
	h.Binds = slices.DeleteFunc(p.list("host_paths"), isMissingTimeZone)
	h.CapAdd = p.list("cap_add")
	h.CgroupnsMode = container.CgroupnsMode(p.text("cgroupns_mode"))
	h.CpusetCpus = p.text("cpuset")
	h.DeviceCgroupRules = p.list("device_cgroup_rules")
	h.DNS = p.list("dns")
	h.DNSOptions = p.list("dns_options")
	h.DNSSearch = p.list("dns_search")
	h.GroupAdd = p.list("group_add")
	h.IpcMode = container.IpcMode(p.text("ipc_mode"))
	h.NetworkMode = cmp.Or(h.NetworkMode, container.NetworkMode(api.NetworkModeOf(p)))
	h.PidMode = container.PidMode(p.text("pid_mode"))
	h.Privileged = p.flag("privileged")
	h.UsernsMode = container.UsernsMode(p.text("userns_mode"))
	h.UTSMode = container.UTSMode(p.text("uts_mode"))
	if limit, ok := api.OptionInt(p["pids_limit"]); ok {
		h.PidsLimit = &limit
	}
	for _, entry := range p.list("devices") {
		d, _ := api.ParseDeviceFile(entry)
		h.Devices = append(h.Devices, container.DeviceMapping{PathOnHost: d.Path, PathInContainer: d.Destination,
			CgroupPermissions: d.Permissions})
	}
	p.applySecurity(h)
}

// isMissingTimeZone reports whether an entry mounts a time zone file that the node lacks. Docker would create a
// directory in its place in /etc, and any task may ask for this mount.
func isMissingTimeZone(entry string) bool {
	if !api.IsTimeZoneMount(entry) {
		return false
	}
	source, _, _ := strings.Cut(entry, ":")
	info, err := os.Stat(source)
	return err != nil || info.IsDir()
}

func (p passedOptions) applySecurity(h *container.HostConfig) {
	decided := p.flag("allow_setuid")
	for _, entry := range p.list("security_opt") {
		name, value := api.SplitSecurityOption(entry)
		decided = decided || name == api.NoNewPrivileges
		if name == "systempaths" && value == "unconfined" { // Only Docker's command line knows this one.
			h.MaskedPaths, h.ReadonlyPaths = []string{}, []string{}
		} else {
			h.SecurityOpt = append(h.SecurityOpt, entry)
		}
	}
	if !decided {
		h.SecurityOpt = append(h.SecurityOpt, api.NoNewPrivileges)
	}
}

// adds reports whether cap_add has the capability.
func (p passedOptions) adds(capability string) bool {
	return slices.ContainsFunc(p.list("cap_add"), func(name string) bool {
		return api.LinuxCapability(name) == capability || api.LinuxCapability(name) == "ALL"
	})
}

// hostPathDestination returns where a valid entry of host_paths is mounted.
func hostPathDestination(entry string) string {
	_, rest, _ := strings.Cut(entry, ":")
	destination, _, _ := strings.Cut(rest, ":")
	return path.Clean(destination)
}
