package docker

import (
	"maps"
	"slices"

	"github.com/docker/docker/api/types/container"
	"github.com/docker/docker/api/types/mount"

	"cube/api"
	"cube/client/driver"
	"cube/client/driver/cgroup"
)

const mib = 1 << 20

// droppedCaps lists capabilities that Docker grants by default but Cube does not. Raw sockets would let a container
// spoof packets from other containers on the same bridge (see CVE-2020-14386), and tasks never need to create device
// nodes.
var droppedCaps = [...]string{"NET_RAW", "MKNOD"}

// hostConfig defines the container's access to the host. Without host access, a task only gets its own volumes and
// devices.
func hostConfig(c *driver.Config, o *options, init bool) *container.HostConfig {
	memory, pids := c.Resources.MemoryLimit()*mib, int64(api.DefaultPidsLimit)
	network := container.NetworkMode("") // An empty mode selects Docker's default bridge network.
	if c.NetworkOf != "" {
		network = container.NetworkMode("container:" + c.NetworkOf)
	}
	dropped := slices.DeleteFunc(slices.Clone(droppedCaps[:]), o.passed.adds)
	h := &container.HostConfig{
		NetworkMode:  network,
		Runtime:      o.runtime,
		Init:         &init,
		PortBindings: portBindings(c),
		// Cube restarts instances itself, according to the task's policy.
		RestartPolicy:  container.RestartPolicy{Name: container.RestartPolicyDisabled},
		LogConfig:      container.LogConfig{Type: "json-file", Config: o.logConfig()},
		CapDrop:        append(dropped, o.capDrop...),
		ReadonlyRootfs: o.readOnly,
		ExtraHosts:     o.extraHosts,
		Tmpfs:          o.tmpfs,
		ShmSize:        o.shmSize,
		Sysctls:        o.sysctls,
		Mounts:         mounts(c),
		OomScoreAdj:    cgroup.StartScore(c.Resources),
		Resources: container.Resources{
			CPUShares:  cgroup.CPUShares(c.Resources),
			CPUQuota:   c.Resources.CPUMax * 100, // microseconds in the default period, a tenth of a second
			Memory:     memory,
			MemorySwap: memory + c.Resources.Swap*mib, // Docker limits the sum of memory and swap
			PidsLimit:  &pids,
			Ulimits:    o.ulimits,

			Devices:        deviceFiles(c),
			DeviceRequests: deviceRequests(c),
		},
	}
	o.passed.apply(h)
	if h.NetworkMode == "" { // The container has a network of its own.
		h.Sysctls = map[string]string{driver.UnsentSysctl: driver.MaxUnsentBytes}
		maps.Copy(h.Sysctls, o.sysctls)
	}
	return h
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
