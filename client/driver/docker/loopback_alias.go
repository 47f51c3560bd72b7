package docker

import (
	"context"
	"net/netip"
	"sync/atomic"

	"github.com/docker/docker/api/types/container"
	"github.com/docker/docker/api/types/network"
	"golang.org/x/sync/singleflight"

	"cube/api"
	"cube/client/driver"
)

// loopbackAlias tracks the node's secondary address; see api.Node.LoopbackAlias. To add the address to the host without
// root, the driver creates a network with that address as the gateway. Containers never join this network. They stay on
// their own bridge and connect to the alias as they would to any other node's address.
type loopbackAlias struct {
	creating singleflight.Group
	address  atomic.Pointer[string] // nil until a container needs the alias
}

func aliasNetwork(alias string) string { return "cube-" + alias }

// ensureAlias adds the alias to the host unless it is already present. It does nothing if alias is "".
func (d *Driver) ensureAlias(ctx context.Context, alias string) error {
	if alias == "" {
		return nil
	}
	gateway, err := netip.ParseAddr(alias)
	if err != nil {
		return err
	}
	d.alias.address.Store(&alias)
	_, err, _ = d.alias.creating.Do(alias, func() (any, error) {
		// Ignore the caller's cancellation because other Start calls may be waiting for the result.
		ctx, cancel := d.withTimeout(context.WithoutCancel(ctx))
		defer cancel()
		if _, err := d.engine().NetworkInspect(ctx, aliasNetwork(alias), network.InspectOptions{}); !isNotFound(err) {
			return nil, err
		}
		subnet := netip.PrefixFrom(gateway, api.LoopbackAliasBits).Masked()
		return d.engine().NetworkCreate(ctx, aliasNetwork(alias), network.CreateOptions{
			Driver:  "bridge",
			IPAM:    &network.IPAM{Config: []network.IPAMConfig{{Subnet: subnet.String(), Gateway: alias}}},
			Options: map[string]string{"com.docker.network.bridge.enable_ip_masquerade": "false"},
			Labels:  map[string]string{labelCluster: d.owner.ClusterID, labelNode: d.owner.NodeID},
		})
	})
	return err
}

// withoutAlias returns a copy of c with the alias cleared. It is a fallback for engines, such as rootless Docker, that
// can't publish ports on their own networks. Most tasks work without the alias.
func (d *Driver) withoutAlias(c *driver.Config, cause error) *driver.Config {
	d.log.Warn("containers cannot reach ports on this node: set -bind to a non-loopback address",
		"container", d.name(c), "error", d.errorText(cause))
	plain := *c
	plain.Alias = ""
	return &plain
}

// restoreAlias recreates a missing alias if any container publishes ports on it. The alias can disappear because
// "docker network prune" treats its network as unused.
func (d *Driver) restoreAlias(ctx context.Context, containers []container.Summary) {
	for _, c := range containers {
		for _, p := range c.Ports {
			if !api.IsLoopbackAlias(p.IP) {
				continue
			}
			if err := d.ensureAlias(ctx, p.IP); err != nil {
				d.log.Warn("failed to restore Docker network", "network", aliasNetwork(p.IP), "error", d.errorText(err))
			}
			return
		}
	}
}
