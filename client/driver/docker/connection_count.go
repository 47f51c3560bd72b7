package docker

import (
	"cmp"
	"context"
	"net/netip"
	"slices"

	"cube/api"
	"cube/client/driver"
	"cube/client/driver/netns"
)

// Connections implements driver.Driver. It ignores connections over the container's loopback interface, because
// sidecars keep those open until the main container has exited.
func (d *Driver) Connections(ctx context.Context, h driver.Handle, ports []api.PortBinding) (int, error) {
	proc, err := d.procDir(ctx, h)
	if proc == "" {
		return 0, err
	}
	return driver.CountConnections(ctx, proc, func(local netip.AddrPort) bool {
		samePort := func(p api.PortBinding) bool { return cmp.Or(p.To, p.Host) == int(local.Port()) }
		return !local.Addr().IsLoopback() && slices.ContainsFunc(ports, samePort)
	})
}

// Listening implements driver.SocketLister.
func (d *Driver) Listening(ctx context.Context, h driver.Handle, _ []api.PortBinding) (driver.Sockets, error) {
	proc, err := d.procDir(ctx, h)
	if proc == "" {
		return driver.Sockets{}, err
	}
	addresses, err := netns.Listeners(ctx, proc)
	return driver.Sockets{Addresses: addresses}, err
}
