package docker

import (
	"cmp"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"

	"github.com/docker/docker/api/types/container"
	"github.com/docker/docker/api/types/mount"

	"cube/api"
	"cube/client/driver"
)

// allowedHostFields lists the fields of HostConfig that Cube may set. All others must be zero, including any that later
// versions of the SDK add.
var allowedHostFields = [...]string{"CapDrop", "CPUShares", "DeviceRequests", "Devices", "ExtraHosts", "Init",
	"LogConfig", "Memory", "MemorySwap", "Mounts", "NetworkMode", "OomScoreAdj", "PidsLimit", "PortBindings",
	"ReadonlyRootfs", "RestartPolicy", "Runtime", "SecurityOpt", "ShmSize", "Sysctls", "Tmpfs", "Ulimits", "CPUQuota",
	"Binds", "CapAdd", "CgroupnsMode", "CpusetCpus", "DNS", "DNSOptions", "DNSSearch", "GroupAdd", "IpcMode"}

// checkHostConfig is the last check before a container is created. It returns an error if h grants more access to the
// host than the client has approved in c, so that a mistake in a driver option can't expose the host.
func checkHostConfig(h *container.HostConfig, c *driver.Config) error {
	if asked := api.HostSettings(c.Options); len(asked) > 0 {
		if err := checkHostAccess(c, asked); err != nil {
			return err
		}
		h = withoutHostAccess(*h)
	}
	value := reflect.ValueOf(h).Elem()
	for _, f := range reflect.VisibleFields(value.Type()) {
		isSet := !f.Anonymous && !value.FieldByIndex(f.Index).IsZero()
		if isSet && !slices.Contains(allowedHostFields[:], f.Name) {
			return fmt.Errorf("the container setting %s is not allowed", f.Name)
		}
	}
	if h.NetworkMode != "" && !h.NetworkMode.IsNone() && string(h.NetworkMode) != "container:"+c.NetworkOf {
		return fmt.Errorf("network mode %s is not allowed", h.NetworkMode)
	}
	if h.Runtime != "" && !slices.Contains(c.Access.Runtimes, h.Runtime) {
		return fmt.Errorf("runtime %s is not in the node's docker_runtimes", h.Runtime)
	}
	sysctls := maps.Clone(h.Sysctls)
	delete(sysctls, driver.UnsentSysctl) // Cube sets it.
	asOptions := map[string]any{
		"cap_add":       []string(h.CapAdd),
		"cgroupns_mode": h.CgroupnsMode,
		"host_paths":    h.Binds,
		"ipc_mode":      h.IpcMode,
		"pids_limit":    *cmp.Or(h.PidsLimit, new(int64)),
		"security_opt":  h.SecurityOpt,
		"sysctls":       sysctls,
	}
	if granted := api.HostSettings(asOptions); len(granted) > 0 {
		return fmt.Errorf("%s is not allowed", granted[0])
	}
	for _, file := range h.Devices {
		if !slices.ContainsFunc(c.Devices, func(d driver.Device) bool { return d.Path == file.PathOnHost }) {
			return fmt.Errorf("device %s is not assigned to the instance", file.PathOnHost)
		}
	}
	return checkMounts(h, c.Volumes)
}

// checkHostAccess returns an error unless both the job's submitter and the node allow host access.
func checkHostAccess(c *driver.Config, asked []string) error {
	namespace := api.NamespaceOf(c.Job)
	switch {
	case c.NoHost:
		return fmt.Errorf("%s needs the %s capability, which the job's submitter lacks", asked[0], api.CapHost)
	case !c.Access.AllowsHost(namespace):
		return fmt.Errorf("%s needs host access, which this node doesn't allow: %s", asked[0],
			fmt.Sprintf(api.HostAccessFix, namespace))
	}
	return nil
}

// withoutHostAccess clears the fields that a container with host access may set freely.
func withoutHostAccess(h container.HostConfig) *container.HostConfig {
	h.Binds = nil
	h.CapAdd = nil
	h.CgroupnsMode = ""
	h.DeviceCgroupRules = nil
	h.Devices = nil
	h.IpcMode = ""
	h.MaskedPaths, h.ReadonlyPaths = nil, nil
	h.PidMode = ""
	h.PidsLimit = new(int64(api.DefaultPidsLimit))
	h.Privileged = false
	h.SecurityOpt = nil
	h.Sysctls = nil
	h.UsernsMode = ""
	h.UTSMode = ""
	if h.NetworkMode.IsHost() {
		h.NetworkMode = ""
	}
	return &h
}

func checkMounts(h *container.HostConfig, volumes []driver.Volume) error {
	for _, m := range h.Mounts {
		private := m.Type == mount.TypeBind && m.BindOptions != nil && m.BindOptions.Propagation == ""
		matches := func(v driver.Volume) bool {
			return v.Path == m.Source && v.ReadOnly == m.ReadOnly && v.NonRecursive == m.BindOptions.NonRecursive
		}
		if !private || !slices.ContainsFunc(volumes, matches) {
			return fmt.Errorf("mount source %s does not match any of the instance's volumes", m.Source)
		}
	}
	for _, options := range h.Tmpfs {
		for option := range strings.SplitSeq(options, ",") {
			// Docker passes these flags on to mount(2), where they affect other mounts instead of creating a tmpfs.
			if slices.Contains([]string{"bind", "rbind", "remount", "shared", "rshared", "slave", "rslave"}, option) {
				return fmt.Errorf("tmpfs option %s is not allowed", option)
			}
		}
	}
	return nil
}
