package docker

import (
	"cmp"
	"context"
	"net"
	"strconv"

	"cube/api"
	"cube/client/driver"
	"cube/client/driver/netns"
)

// DialPort implements driver.PortDialer. It connects from within the container's network, so it also reaches ports
// that aren't declared or only listen on loopback.
func (d *Driver) DialPort(ctx context.Context, h driver.Handle, port uint16) (conn net.Conn, err error) {
	network, full, err := d.openProc(ctx, h, "ns/net")
	if api.CodeOf(err) == api.CodeNotSupported {
		return d.dialPublished(ctx, h, port, err)
	}
	if err != nil {
		return nil, err
	}
	defer network.Close()
	err = netns.Do(network, func() (err error) {
		conn, err = driver.DialListener(ctx, "/proc/"+strconv.Itoa(full.State.Pid), port)
		return err
	})
	return conn, err
}

// dialPublished connects to the host port that publishes a container's port. It is for an agent that can't enter the
// container's network. why is the reason for that.
func (d *Driver) dialPublished(ctx context.Context, h driver.Handle, port uint16, why error) (net.Conn, error) {
	full, err := d.inspect(ctx, h.Data)
	if err != nil {
		return nil, d.execError(ctx, h, err)
	}
	for inside, bindings := range full.HostConfig.PortBindings {
		samePort := inside.Int() == int(port) && inside.Proto() == "tcp"
		if samePort && len(bindings) > 0 {
			address := net.JoinHostPort(cmp.Or(bindings[0].HostIP, "127.0.0.1"), bindings[0].HostPort)
			return new(net.Dialer).DialContext(ctx, "tcp", address)
		}
	}
	return nil, api.Errorf(api.CodeNotSupported, "port %d needs a port block, because %w", port, why)
}
