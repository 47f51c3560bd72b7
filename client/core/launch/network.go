package launch

import (
	"cmp"
	"fmt"

	"cube/api"
	"cube/client/core/instance"
	"cube/client/driver"
)

// Network describes how an allocation's instances are connected.
func Network(j *api.Job, a *instance.State, t *api.Task, n *api.Node) driver.Network {
	job := a.Job
	if j != nil {
		job = cmp.Or(j.Parent, job)
	}
	network := driver.Network{Address: n.PortAddress(), Alias: n.LoopbackAlias(), Ports: a.Ports,
		Public: t.PublicPorts(), Metadata: t.Metadata, Caller: fmt.Sprint(a.Slot, ".", api.ServiceName(job, a.Task))}
	network.Restricted = j.RestrictsCallers(t)
	for _, port := range t.Ports {
		if port.Address != "" {
			if network.Addresses == nil {
				network.Addresses = map[string]string{}
			}
			network.Addresses[port.Label] = port.Address
		}
		if j.IsLocalOnly(port) {
			network.LocalOnly = append(network.LocalOnly, port.Label)
		}
		if port.UDP() {
			network.UDP = append(network.UDP, port.Label)
		}
	}
	if j != nil && len(t.Networks) > 0 {
		network.JobNetworks = jobNetworks(j, a, t)
	}
	return network
}

func jobNetworks(j *api.Job, a *instance.State, t *api.Task) driver.JobNetworks {
	out := driver.JobNetworks{Owner: j.Name, Version: j.Version, Claimed: j.NetworkNames()}
	if j.OneOff != nil {
		out.Owner = j.Parent
		out.Version = j.OneOff.Version
	}
	for _, n := range t.Networks {
		if j.OneOff == nil && a.Part == "" {
			n.Aliases = t.NamesOn(n)
		} else {
			n = n.Settings()
		}
		out.Joined = append(out.Joined, n)
	}
	return out
}
