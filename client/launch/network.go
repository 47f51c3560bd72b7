package launch

import (
	"cmp"
	"fmt"

	"cube/api"
	"cube/client/driver"
	"cube/client/instance"
)

// Network describes how an allocation's instances are connected.
func Network(j *api.Job, a *instance.State, t *api.Task, n *api.Node) driver.Network {
	job := a.Job
	if j != nil {
		job = cmp.Or(j.Parent, job)
	}
	network := driver.Network{Address: n.PortAddress(), Alias: n.LoopbackAlias(), Ports: a.Ports,
		Public: t.PublicPorts(), Metadata: t.Metadata, Caller: fmt.Sprint(a.Slot, ".", api.ServiceName(job, a.Task))}
	network.Restricted = t.RestrictsCallers()
	for _, port := range t.Ports {
		if port.UDP() {
			network.UDP = append(network.UDP, port.Label)
		}
	}
	return network
}
