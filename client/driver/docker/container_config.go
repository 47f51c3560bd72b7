package docker

import (
	"cmp"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strconv"

	"github.com/docker/docker/api/types/container"
	"github.com/docker/docker/api/types/mount"
	"github.com/docker/go-connections/nat"

	"cube/api"
	"cube/client/driver"
)

// Labels identify the instance that a container belongs to. They survive even if the agent's files are lost.
const (
	labelCluster  = "cube.cluster"
	labelNode     = "cube.node"
	labelAgent    = "cube.agent" // see Config.Agent
	labelJob      = "cube.job"
	labelTask     = "cube.task"
	labelAlloc    = "cube.alloc"
	labelSlot     = "cube.slot"
	labelVersion  = "cube.version"
	labelRestarts = "cube.restarts"
	labelPart     = "cube.part" // empty except for sidecars and hooks
	labelRun      = "cube.run"  // labelRun holds the main container's run number. It is set only on sidecars and hooks.
)

// identityLabels are the labels that must match for a container to be adopted.
var identityLabels = [...]string{labelCluster, labelNode, labelJob, labelTask, labelAlloc, labelVersion, labelRestarts,
	labelPart, labelRun}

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

func (d *Driver) name(k driver.Key) string {
	if k.Part != "" {
		return fmt.Sprintf("cube-%s-%d-%s-%d", d.text.Format(k.Allocation), k.Of, k.Part, k.Restarts)
	}
	return fmt.Sprintf("cube-%s-%d", d.text.Format(k.Allocation), k.Restarts)
}

func (d *Driver) labels(c *driver.Config, o *options) map[string]string {
	l := maps.Clone(o.labels)
	if l == nil {
		l = map[string]string{}
	}
	l[labelCluster] = d.owner.ClusterID
	l[labelNode] = d.owner.NodeID
	l[labelAgent] = d.agent
	l[labelJob] = c.Job
	l[labelTask] = c.Task
	l[labelAlloc] = d.text.Format(c.Key.Allocation)
	l[labelSlot] = strconv.FormatUint(uint64(c.Slot), 10)
	l[labelVersion] = strconv.FormatUint(c.Version, 10)
	l[labelRestarts] = strconv.FormatUint(uint64(c.Key.Restarts), 10)
	l[labelPart], l[labelRun] = "", "" // otherwise, Docker would inherit them from the image
	if c.Key.Part != "" {
		l[labelPart], l[labelRun] = c.Key.Part, strconv.FormatUint(uint64(c.Key.Of), 10)
	}
	return l
}

// containerConfig describes what runs inside the container.
func (d *Driver) containerConfig(c *driver.Config, o *options) *container.Config {
	var env []string
	set := environment(c)
	for _, k := range slices.Sorted(maps.Keys(set)) {
		env = append(env, k+"="+set[k])
	}
	var command []string
	if c.Command != "" {
		command = append(command, c.Command)
	}
	exposed := nat.PortSet{}
	for _, p := range c.Ports {
		exposed[containerPort(c, p)] = struct{}{}
	}
	return &container.Config{
		Image:        c.Image,
		Entrypoint:   o.entrypoint,
		Cmd:          append(command, c.Args...),
		Env:          env,
		User:         c.User,
		WorkingDir:   c.WorkDir,
		Hostname:     o.hostname,
		ExposedPorts: exposed,
		Healthcheck:  noHealthCheck(),
		Labels:       d.labels(c, o),
	}
}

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

func portBindings(c *driver.Config) nat.PortMap {
	host := c.Address
	if a, err := netip.ParseAddr(host); err == nil && a.IsUnspecified() {
		host = "" // An empty host makes Docker bind to all IPv4 and IPv6 addresses.
	}
	m := nat.PortMap{}
	for _, p := range c.Ports {
		in := containerPort(c, p)
		m[in] = append(m[in], nat.PortBinding{HostIP: host, HostPort: strconv.Itoa(p.Host)})
		if c.Alias != "" {
			m[in] = append(m[in], nat.PortBinding{HostIP: c.Alias, HostPort: strconv.Itoa(p.Host)})
		}
	}
	return m
}

// containerPort returns the port on which the program listens.
func containerPort(c *driver.Config, p api.PortBinding) nat.Port {
	protocol := "/tcp"
	if slices.Contains(c.UDP, p.Label) {
		protocol = "/udp"
	}
	return nat.Port(strconv.Itoa(cmp.Or(p.To, p.Host)) + protocol)
}
