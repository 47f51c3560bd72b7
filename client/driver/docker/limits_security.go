package docker

import (
	"fmt"
	"reflect"
	"slices"
	"strings"

	"github.com/docker/docker/api/types/container"
	"github.com/docker/docker/api/types/mount"

	"cube/client/driver"
)

const (
	mib = 1 << 20
	// sharesPerCore is the CPU weight of one core. It is also Docker's default weight for a container, so other
	// containers on the machine compete on equal terms.
	sharesPerCore = 1024
	minShares     = 2 // the kernel's minimum
	// pidsLimit prevents a fork bomb in one container from filling the machine's process table. It is high enough for
	// servers that use one thread per connection.
	pidsLimit = 4096
)

// droppedCaps lists capabilities that Docker grants by default but Cube does not. Raw sockets would let a container
// spoof packets from other containers on the same bridge (see CVE-2020-14386), and tasks never need to create device
// nodes.
var droppedCaps = [...]string{"NET_RAW", "MKNOD"}

// hostConfig defines the container's access to the host. Tasks can't use privileged mode or host namespaces, and can
// only access their own volumes and devices.
func hostConfig(c *driver.Config, o *options, init bool) *container.HostConfig {
	memory, pids := c.Resources.Memory*mib, int64(pidsLimit)
	network := container.NetworkMode("") // An empty mode selects Docker's default bridge network.
	if c.NetworkOf != "" {
		network = container.NetworkMode("container:" + c.NetworkOf)
	}
	return &container.HostConfig{
		NetworkMode:  network,
		Init:         &init,
		PortBindings: portBindings(c),
		// Cube restarts instances itself, according to the task's policy.
		RestartPolicy:  container.RestartPolicy{Name: container.RestartPolicyDisabled},
		LogConfig:      container.LogConfig{Type: "json-file", Config: o.logConfig()},
		CapDrop:        append(slices.Clone(droppedCaps[:]), o.capDrop...),
		SecurityOpt:    []string{"no-new-privileges"},
		ReadonlyRootfs: o.readOnly,
		ExtraHosts:     o.extraHosts,
		Tmpfs:          o.tmpfs,
		Mounts:         mounts(c),
		Resources: container.Resources{
			CPUShares:  max(minShares, c.Resources.CPU*sharesPerCore/1000),
			Memory:     memory,
			MemorySwap: memory + c.Resources.Swap*mib, // Docker limits the sum of memory and swap
			PidsLimit:  &pids,

			Devices:        deviceFiles(c),
			DeviceRequests: deviceRequests(c),
		},
	}
}

// mounts converts the volumes to bind mounts. If a source directory is missing, Docker does not create it and the
// container fails to start. Propagation is left at Docker's default, which is rprivate. Setting it explicitly would
// rule out paths in Docker's own data directory, where Docker insists on rslave.
func mounts(c *driver.Config) []mount.Mount {
	var out []mount.Mount
	for _, v := range c.Volumes {
		out = append(out, mount.Mount{Type: mount.TypeBind, Source: v.Path, Target: v.Destination, ReadOnly: v.ReadOnly,
			BindOptions: &mount.BindOptions{NonRecursive: v.NonRecursive}})
	}
	return out
}

// allowedHostFields lists the fields of HostConfig that Cube may set. All others must be zero, including any that later
// versions of the SDK add.
var allowedHostFields = [...]string{"CapDrop", "CPUShares", "DeviceRequests", "Devices", "ExtraHosts", "Init",
	"LogConfig", "Memory", "MemorySwap", "Mounts", "NetworkMode", "PidsLimit", "PortBindings", "ReadonlyRootfs",
	"RestartPolicy", "SecurityOpt", "Tmpfs"}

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
	if !slices.Equal(h.SecurityOpt, []string{"no-new-privileges"}) {
		return fmt.Errorf("security options %q are not allowed", h.SecurityOpt)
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
			return fmt.Errorf("the mount of %s does not match any of the instance's volumes", m.Source)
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
