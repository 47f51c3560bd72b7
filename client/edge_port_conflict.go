package client

import (
	"context"
	"fmt"
	"slices"

	"cube/api"
	"cube/client/driver"
)

// EdgeProcess provides information about the node's edge process; see package client/edge. Its methods must be safe for
// concurrent use.
type EdgeProcess interface {
	// Fingerprint records the edge's ports and any errors in the node's description.
	Fingerprint(*api.Node)
	// UsesPort reports whether the edge accepts traffic on the given IP address and port.
	UsesPort(address string, port int, udp bool) bool
	// RequestTotals implements api.Worker.RequestTotals.
	RequestTotals(ctx context.Context, services []string) (map[string]api.RequestTotal, error)
}

// checkEdgePorts returns an error if an instance's port conflicts with the edge process. Docker doesn't always detect
// this, for example while the edge restarts, and its NAT rules would then divert the edge's traffic to the container.
func (c *Client) checkEdgePorts(t *api.Task, ports []api.PortBinding) error {
	for _, p := range ports {
		if c.cfg.EdgeProcess != nil && c.cfg.EdgeProcess.UsesPort(c.cfg.Address, p.Host, isUDP(t, p.Label)) {
			return &driver.StartError{Failure: api.FailurePortTaken, Port: p.Host,
				Holder: api.NewReason(api.ReasonPortEdge),
				Err:    fmt.Errorf("port %d on %s is in use", p.Host, c.cfg.Address)}
		}
	}
	return nil
}

func isUDP(t *api.Task, label string) bool {
	return slices.ContainsFunc(t.Ports, func(p api.Port) bool { return p.Label == label && p.Protocol == api.PortUDP })
}
