package supervised

import (
	"context"
	"net"
	"net/netip"
	"slices"

	"cube/api"
	"cube/client/driver"
	"cube/client/driver/netns"
)

// Connections implements driver.Driver. Instances share the agent's network and listen on their host ports.
func (d *Driver) Connections(ctx context.Context, _ driver.Handle, ports []api.PortBinding) (int, error) {
	return driver.CountConnections(ctx, "/proc/self", func(local netip.AddrPort) bool {
		return hasHostPort(ports, local)
	})
}

// Listening implements driver.SocketLister.
func (d *Driver) Listening(ctx context.Context, _ driver.Handle, ports []api.PortBinding) (driver.Sockets, error) {
	all, err := netns.Listeners(ctx, "/proc/self")
	own := slices.DeleteFunc(all, func(local netip.AddrPort) bool { return !hasHostPort(ports, local) })
	return driver.Sockets{OnHost: true, Addresses: own}, err
}

func hasHostPort(ports []api.PortBinding, local netip.AddrPort) bool {
	return slices.ContainsFunc(ports, func(p api.PortBinding) bool { return p.Host == int(local.Port()) })
}

// DialPort implements driver.PortDialer. It can reach every port of the machine, like a command in the instance.
func (d *Driver) DialPort(ctx context.Context, _ driver.Handle, port uint16) (net.Conn, error) {
	return driver.DialListener(ctx, "/proc/self", port)
}
