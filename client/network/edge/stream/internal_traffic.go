package stream

import (
	"context"
	"net"
	"net/netip"
	"sync"
)

// Destinations looks up the service that redirected traffic was originally sent to. See vip.Conntrack and
// table.Table.Name.
type Destinations interface {
	TCPDestination(*net.TCPConn) (netip.AddrPort, error)
	UDPDestination(client, local netip.AddrPort) (netip.AddrPort, error)
	Name(netip.Addr) string
}

// ServeNames proxies traffic sent to service addresses, which the kernel redirects to the given TCP and UDP sockets.
// When ctx is done, ServeNames closes both sockets and returns. Open TCP connections continue until Shutdown.
func (p *Proxy) ServeNames(ctx context.Context, d Destinations, udp net.PacketConn, tcp net.Listener) {
	var wg sync.WaitGroup
	wg.Go(func() {
		p.accept(tcp, func(c *connection) error {
			caller := ipOf(c.client.RemoteAddr())
			if err := c.hold(p.internalTCP.acquire(caller)); err != nil {
				return err
			}
			to, err := d.TCPDestination(c.client)
			if err != nil {
				return err
			}
			return c.dial(target{service: d.Name(to.Addr()), at: to.Port(), caller: caller})
		})
	})
	u := &udpProxy{Proxy: p, conn: udp.(*net.UDPConn), table: p.internalUDP}
	u.route = func(client netip.AddrPort, _ netip.Addr) (target, error) {
		to, err := d.UDPDestination(client, udp.LocalAddr().(*net.UDPAddr).AddrPort())
		return target{service: d.Name(to.Addr()), at: to.Port(), udp: true, caller: plain(client.Addr())}, err
	}
	wg.Go(u.serve)
	<-ctx.Done()
	_ = tcp.Close()
	_ = udp.Close()
	wg.Wait()
}
