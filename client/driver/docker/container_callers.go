package docker

import (
	"context"
	"net/netip"
	"time"

	"github.com/docker/docker/api/types/container"
	"github.com/docker/docker/api/types/filters"

	"cube/api"
)

// callersSpacing limits how often a burst of starts makes the driver list its containers. The edge holds a connection
// for longer than this.
const callersSpacing = time.Second

// refreshCallers tells the edge about containers that have just started, and then pauses.
func (d *Driver) refreshCallers(ctx context.Context) {
	if running, err := d.list(ctx, filters.Arg("status", "running")); err == nil {
		d.names.server.SetCallers(ctx, callersOf(running))
	}
	select {
	case <-time.After(callersSpacing):
	case <-ctx.Done():
	}
}

// callersOf returns the argument for driver.ServiceNames.SetCallers.
func callersOf(running []container.Summary) map[netip.Addr]string {
	callers := map[netip.Addr]string{}
	for _, c := range running {
		if c.NetworkSettings == nil || len(c.Ports) == 0 {
			continue
		}
		slot := c.Labels[labelSlot] + "." + api.ServiceName(c.Labels[labelJob], c.Labels[labelTask])
		for _, n := range c.NetworkSettings.Networks {
			if n == nil {
				continue
			}
			for _, text := range []string{n.IPAddress, n.GlobalIPv6Address} {
				if address, err := netip.ParseAddr(text); err == nil {
					callers[address] = slot
				}
			}
		}
	}
	return callers
}
