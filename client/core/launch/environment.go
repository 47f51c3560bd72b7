package launch

import (
	"cmp"
	"maps"
	"net"
	"strconv"
	"strings"

	"cube/api"
	"cube/client/core/instance"
	"cube/client/driver"
)

// containerPort returns the port that an instance has to listen on.
func containerPort(b api.PortBinding, driver string) int {
	if api.TraitsOf(driver).HostNetwork() || b.To == 0 {
		return b.Host
	}
	return b.To
}

// NodeAddress returns the node's address as seen from inside an instance.
func NodeAddress(n *api.Node, driver string) string {
	if api.TraitsOf(driver).HostNetwork() {
		return n.Address
	}
	return cmp.Or(n.LoopbackAlias(), n.Address)
}

// Environment returns the allocation's CUBE_* environment variables. id is the user-facing allocation ID.
func Environment(a *instance.State, t *api.Task, n *api.Node, id string) map[string]string {
	env := map[string]string{
		"CUBE_ALLOC_ID":    id,
		"CUBE_ALLOC_NAME":  api.InstanceName(a.Job, a.Task, a.Slot),
		"CUBE_ALLOC_INDEX": strconv.FormatUint(uint64(a.Slot), 10),
		"CUBE_NAMESPACE":   api.NamespaceOf(a.Job),
		"CUBE_JOB_NAME":    api.ShortName(a.Job),
		"CUBE_TASK_NAME":   a.Task,
		"CUBE_NODE_ID":     n.ID,
		"CUBE_NODE_NAME":   n.Name,
		"CUBE_DATACENTER":  n.Datacenter,
		"CUBE_CPU":         api.FormatCPU(t.Resources.CPU),            // cores
		"CUBE_MEMORY":      strconv.FormatInt(t.Resources.Memory, 10), // MiB
	}
	for _, b := range a.Ports {
		address := NodeAddress(n, t.Driver)
		port, _ := t.Port(b.Label)
		usesPrivateNetwork := n.Network.Address.IsValid() && !port.IsPublic()
		if usesPrivateNetwork {
			address = n.PortAddress()
		}
		label := api.VariableName(b.Label)
		env["CUBE_IP_"+label] = address
		env["CUBE_ADDR_"+label] = net.JoinHostPort(address, strconv.Itoa(b.Host))
		env["CUBE_HOST_PORT_"+label] = strconv.Itoa(b.Host)
		env["CUBE_PORT_"+label] = strconv.Itoa(containerPort(b, t.Driver))
	}
	if a.SlotAddress != "" {
		env[api.AddressVariable] = a.SlotAddress
	}
	deviceIDs := map[string][]string{} // by variable name
	for _, d := range a.Devices {
		name := "CUBE_DEVICE_" + strings.ToUpper(api.VariableName(d.Type))
		deviceIDs[name] = append(deviceIDs[name], d.ID)
		env[name+"_SHARE"] = api.FormatShare(d.Share)
	}
	seesHostFiles := api.TraitsOf(t.Driver).HostFiles
	for i := range t.Volumes {
		path := t.Volumes[i].Destination
		if v := n.Volume(t.Volumes[i].Source); v != nil && seesHostFiles {
			path = v.Path
		}
		env["CUBE_VOLUME_"+api.VolumeKey(t.Volumes[i].Name)] = path
	}
	for _, m := range t.SharedMounts {
		path := m.Destination
		if d := n.SharedDirectory(m.Source); d != nil && seesHostFiles {
			path = d.Path
		}
		env["CUBE_VOLUME_"+api.VolumeKey(m.Name)] = path
	}
	// Set the device IDs last so that they take precedence if variable names collide. For example, CUBE_DEVICE_X_SHARE
	// could refer to the share for device type "x" or to the IDs for type "x-share".
	for name, ids := range deviceIDs {
		env[name] = strings.Join(ids, ",")
	}
	return env
}

// RuntimeEnv returns all variables that Cube sets for a container, and the mounts from its allocation directory.
func RuntimeEnv(
	j *api.Job, a *instance.State, t *api.Task, p Placement,
) (env map[string]string, dirs []driver.Volume) {
	env = Environment(a, t, p.Node, p.ID)
	maps.Copy(env, j.DispatchEnv())
	maps.Copy(env, oneOffEnv(j))
	if p.SecretsDir != "" {
		env[api.SecretsVariable] = p.SecretsDir
	}
	if len(t.Artifacts) > 0 {
		env[api.ArtifactsVariable] = artifactsDir(t, p.Dir)
	}
	if p.Dir != "" {
		dirs = mountAllocationDir(j, t, p.Dir, env)
	}
	return env, dirs
}

// addTaskEnv adds a task's own variables to env, unless Cube has already set them. If rendered is nil, the values are
// taken from the task and interpolated.
func addTaskEnv(env map[string]string, t *api.Task, rendered map[string]string, i *Interpolator) {
	if rendered == nil {
		rendered = make(map[string]string, len(t.Env))
		for k, v := range t.Env {
			rendered[k] = i.Text(v)
		}
	}
	for k, v := range rendered {
		if _, set := env[k]; !set {
			env[k] = v
		}
	}
}
