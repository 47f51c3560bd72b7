package network

import (
	"fmt"

	"cube/api"
	"cube/api/reason"
	"cube/client/driver"
	"cube/internal/model"
)

// EdgePorts tells which ports the edge process has. It must be safe for concurrent use.
type EdgePorts interface {
	// UsesPort reports whether the edge accepts traffic on the given IP address and port. An empty address means any.
	UsesPort(address string, port int, udp bool) bool
}

// CheckEdgePorts returns an error if an instance's port conflicts with the edge process. Docker doesn't always detect
// this, for example while the edge restarts, and its NAT rules would then divert the edge's traffic to the container.
func (c *Connector) CheckEdgePorts(t *api.Task, ports []api.PortBinding) error {
	if c.cfg.EdgePorts == nil {
		return nil
	}
	for _, b := range ports {
		p, _ := t.Port(b.Label)
		address := c.cfg.Node.Describe().PortAddress()
		hostNetworkOnOtherAddress := api.TraitsOf(t.Driver).HostNetwork() && address != c.cfg.Address
		if p.IsPublic() || hostNetworkOnOtherAddress {
			address = ""
		}
		for port := range b.HostPorts() {
			taken := c.cfg.EdgePorts.UsesPort(address, port, p.UDP())
			if !taken && p.Address != "" {
				taken = c.cfg.EdgePorts.UsesPort(p.Address, port, p.UDP())
			}
			if taken {
				return &driver.StartError{Failure: model.FailurePortTaken, Port: port, Holder: reason.PortEdge.New(),
					Err: fmt.Errorf("port %d on %s is in use", port, c.cfg.Address)}
			}
		}
	}
	return nil
}
