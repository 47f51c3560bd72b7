package driver

import (
	"context"
	"net"
	"net/netip"

	"cube/api"
)

// PortDialer is implemented by drivers whose instances have real sockets.
type PortDialer interface {
	// DialPort connects to a port of a running instance, as the program sees it. The result has CloseWrite.
	DialPort(ctx context.Context, h Handle, port uint16) (net.Conn, error)
}

// DialListener connects to a port at whichever address it listens on. The calling thread must be in the same network
// as the process with the given directory in /proc.
func DialListener(ctx context.Context, proc string, port uint16) (net.Conn, error) {
	addresses, err := ListeningAddresses(ctx, proc)
	if err != nil {
		return nil, err
	}
	err = api.Errorf(api.CodeConflict, "nothing listens on port %d", port)
	for _, listener := range addresses {
		if listener.Port() != port {
			continue
		}
		hosts := []netip.Addr{listener.Addr()}
		if hosts[0].IsUnspecified() {
			hosts = []netip.Addr{netip.AddrFrom4([4]byte{127, 0, 0, 1}), netip.IPv6Loopback()}
		}
		for _, host := range hosts { // With a single address, the dialer stays on this thread.
			var conn net.Conn
			conn, err = new(net.Dialer).DialContext(ctx, "tcp", netip.AddrPortFrom(host, port).String())
			if err == nil {
				return conn, nil
			}
		}
	}
	return nil, err
}
