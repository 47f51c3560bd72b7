package docker

import (
	"fmt"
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
	"ReadonlyRootfs", "RestartPolicy", "Runtime", "SecurityOpt", "ShmSize", "Sysctls", "Tmpfs", "Ulimits"}

// checkHostConfig is the last check before a container is created. It returns an error if h grants more access to the
// host than the client has approved in c, so that a mistake in a driver option can't expose the host.
func checkHostConfig(h *container.HostConfig, c *driver.Config) error {
	value := reflect.ValueOf(h).Elem()
	for _, f := range reflect.VisibleFields(value.Type()) {
		if !f.Anonymous && !value.FieldByIndex(f.Index).IsZero() && !slices.Contains(allowedHostFields[:], f.Name) {
			return fmt.Errorf("the container setting %s is not allowed", f.Name)
		}
	}
	if h.NetworkMode != "" && string(h.NetworkMode) != "container:"+c.NetworkOf {
		return fmt.Errorf("network mode %s is not allowed", h.NetworkMode)
	}
	if h.Runtime != "" && !slices.Contains(c.Access.Runtimes, h.Runtime) {
		return fmt.Errorf("runtime %s is not in the node's docker_runtimes", h.Runtime)
	}
	if !slices.Equal(h.SecurityOpt, []string{"no-new-privileges"}) {
		return fmt.Errorf("security options %q are not allowed", h.SecurityOpt)
	}
	for name := range h.Sysctls {
		if !api.SafeSysctl(name) {
			return fmt.Errorf("sysctl %s is not allowed", name)
		}
	}
	for _, file := range h.Devices {
		if !slices.ContainsFunc(c.Devices, func(d driver.Device) bool { return d.Path == file.PathOnHost }) {
			return fmt.Errorf("device %s is not assigned to the instance", file.PathOnHost)
		}
	}
	return checkMounts(h, c.Volumes)
}

func checkMounts(h *container.HostConfig, volumes []driver.Volume) error {
	for _, m := range h.Mounts {
		private := m.Type == mount.TypeBind && m.BindOptions != nil && m.BindOptions.Propagation == ""
		if !private || !slices.ContainsFunc(volumes, func(v driver.Volume) bool {
			return v.Path == m.Source && v.ReadOnly == m.ReadOnly && v.NonRecursive == m.BindOptions.NonRecursive
		}) {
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
