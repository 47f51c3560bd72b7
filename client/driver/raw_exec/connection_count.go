package rawexec

import (
	"cmp"
	"context"
	"net"
	"net/netip"
	"slices"

	"cube/api"
	"cube/client/driver"
)

// Connections implements driver.Driver. Instances share the agent's network and listen on their host ports.
func (d *Driver) Connections(ctx context.Context, _ driver.Handle, ports []api.PortBinding) (int, error) {
	return driver.CountConnections(ctx, "/proc/self", func(local netip.AddrPort) bool {
		return slices.ContainsFunc(ports, func(p api.PortBinding) bool { return p.Host == int(local.Port()) })
	})
}

// Listening implements driver.SocketLister.
func (d *Driver) Listening(ctx context.Context, _ driver.Handle, ports []api.PortBinding) (driver.Sockets, error) {
	all, err := driver.ListeningAddresses(ctx, "/proc/self")
	return driver.Sockets{OnHost: true, Addresses: slices.DeleteFunc(all, func(local netip.AddrPort) bool {
		return !slices.ContainsFunc(ports, func(p api.PortBinding) bool { return p.Host == int(local.Port()) })
	})}, err
}

// DialPort implements driver.PortDialer. Without a sandbox, it can reach every port of the machine, like a command in
// the instance. With one, it only reaches the ports of the sandbox's user, because the firewall trusts the agent.
func (d *Driver) DialPort(ctx context.Context, h driver.Handle, port uint16) (net.Conn, error) {
	if d.program != nil {
		run, program, err := d.running(h)
		if err != nil {
			return nil, err
		}
		program.close()
		if foreign, err := driver.OthersListen(ctx, "/proc/self", port, run.UID); foreign || err != nil {
			return nil, cmp.Or(err, error(api.Errorf(api.CodeConflict, "port %d belongs to another program", port)))
		}
	}
	return driver.DialListener(ctx, "/proc/self", port)
}
