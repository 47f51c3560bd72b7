package edge

import (
	"cmp"
	"context"
	"net"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"

	"cube/client/driver"
	"cube/client/network/edge/dns"
	"cube/client/network/edge/stream"
	"cube/client/network/edge/table"
	"cube/client/network/edge/vip"
	"cube/internal/lib/signal"
)

const (
	// repairInterval is short so that if a firewall flushes the rules, they are restored before a resolver retries its
	// query.
	repairInterval = time.Second
)

type namesConfig struct {
	Block   *vip.Block
	Table   *table.Table
	Streams *stream.Proxy
	Sockets stream.Sockets
	Logger  hclog.Logger
	Network func() *networkState
}

// serviceNames makes services reachable by name. It ties together the DNS server, the proxy and the nftables rules.
type serviceNames struct {
	namesConfig
	// This stays open until the process exits, because accepted connections still need it after run returns.
	destinations destinations
	dns, proxy   socketPair
	ipv6         atomic.Bool // proxy6 is open, and the rules for IPv6 are installed
	warnOfIPv6   sync.Once

	mu        sync.Mutex // guards the fields below and the kernel's table
	proxy6    socketPair
	installed vip.Redirect
	applied   *networkState
}

// destinations implements stream.Destinations.
type destinations struct {
	*vip.Conntrack
	table *table.Table
}

func (d destinations) Name(addr netip.Addr) string { return d.table.Name(vip.IPv4(addr)) }

type socketPair struct {
	udp   net.PacketConn
	tcp   net.Listener
	ports vip.Ports
}

// listenNames opens the sockets and redirects the block's traffic to them. The caller must call run.
func listenNames(c namesConfig) (*serviceNames, error) {
	n := &serviceNames{namesConfig: c}
	var err error
	n.destinations.table = c.Table
	n.destinations.Conntrack, err = vip.OpenConntrack()
	if err != nil {
		return nil, err
	}
	if err := n.reconcile(); err != nil {
		for _, pair := range []socketPair{n.dns, n.proxy, n.proxy6} {
			if pair.tcp != nil {
				_ = pair.tcp.Close()
				_ = pair.udp.Close()
			}
		}
		_ = n.destinations.Conntrack.Close()
		return nil, err
	}
	return n, nil
}

// run serves DNS queries and service traffic until ctx is done. It leaves the rules in place for the next process.
func (n *serviceNames) run(ctx context.Context) {
	var wg sync.WaitGroup
	defer wg.Wait()
	defer func() {
		n.mu.Lock()
		defer n.mu.Unlock()
		n.Block.Close()
	}()
	server := dns.New(dns.Config{Table: n.Table, Network: n.Block.Network(), IPv6: n.ipv6.Load, Lookups: n.lookups(),
		JobMember: n.jobMember, Hides: n.hides, Caller: n.Streams.Caller})
	wg.Go(func() {
		if err := server.Serve(ctx, n.dns.udp, n.Streams.Limit(n.dns.tcp)); err != nil {
			n.Logger.Error("DNS server failed", "error", err)
		}
	})
	serve := func(s socketPair) { wg.Go(func() { n.Streams.ServeNames(ctx, n.destinations, s.udp, s.tcp) }) }
	serve(n.proxy)
	serve6 := sync.OnceFunc(func() { serve(n.proxy6) })
	failing := false
	for {
		if n.ipv6.Load() {
			serve6()
		}
		signal.Pause(ctx, repairInterval)
		if ctx.Err() != nil {
			return
		}
		n.countKernelRefusals()
		err := n.reconcile()
		if err != nil && !failing {
			n.Logger.Error("failed to set up service discovery, retrying", "error", err)
		}
		failing = err != nil
	}
}

// reconcile creates any missing routes, sockets and rules.
func (n *serviceNames) reconcile() error {
	n.mu.Lock()
	defer n.mu.Unlock()
	state := n.Network()
	// The bridge must be filtered even if the routes can't be added.
	routesErr := n.Block.AddRoutes()
	filterErr := n.Block.FilterBridge()
	if err := cmp.Or(routesErr, filterErr); err != nil {
		return err
	}
	local := n.Block.DNS()
	if err := n.listen(&n.dns, "dns", local); err != nil {
		return err
	}
	if err := n.listen(&n.proxy, "names", local); err != nil {
		return err
	}
	noRouter, err := vip.EnsureForwarding(state.hasSandbox())
	if err != nil { // The rules are needed all the same.
		n.Logger.Warn("failed to turn on forwarding for sandboxes: set net.ipv4.ip_forward=1", "error", err)
	}
	want := vip.Redirect{LAN: state.LAN, NoRouter: noRouter, DNS: n.dns.ports, Proxy: n.proxy.ports,
		NoRouter6: vip.OwnsIPv6Forwarding(slices.ContainsFunc(state.Members, driver.Member.OwnNetwork))}
	// If IPv6 can't be set up, there are no AAAA records and containers use IPv4.
	if n.Block.HasIPv6() {
		if err := n.listenIPv6(vip.IPv6(local)); err == nil {
			want.Proxy6 = n.proxy6.ports
		}
	}
	if err := n.install(want, state); err != nil || !want.NoRouter6 {
		return err
	}
	if err := vip.EnsureIPv6Forwarding(); err != nil {
		n.warnOfIPv6.Do(func() { n.Logger.Warn("failed to turn on forwarding, so tasks have no IPv6", "error", err) })
	}
	return nil
}

// listenIPv6 adds the block's IPv6 address, and opens the proxy's sockets on it. n.mu must be held.
func (n *serviceNames) listenIPv6(addr netip.Addr) error {
	if err := n.Block.AddIPv6Address(); err != nil {
		return err
	}
	return n.listen(&n.proxy6, "names", addr)
}

// install brings the kernel's table up to date. n.mu must be held.
func (n *serviceNames) install(want vip.Redirect, state *networkState) error {
	if want == n.installed {
		intact := n.Block.Installed(want, n.applied.Members)
		if intact && state != n.applied {
			intact = n.Block.SetMembers(want, state.Members) == nil
		}
		if intact {
			n.applied = state
			return n.Block.Renew(want, state.Members)
		}
		n.Logger.Warn("nftables rules for service discovery were modified externally; restoring them")
	}
	n.installed = vip.Redirect{}
	if err := n.Block.Install(want, state.Members); err != nil {
		return err
	}
	n.installed = want
	n.applied = state
	n.ipv6.Store(want.Proxy6 != vip.Ports{})
	return nil
}

// uninstall removes the rules, unless another client has claimed the block since the data directory was deleted.
func (n *serviceNames) uninstall() error {
	n.mu.Lock()
	defer n.mu.Unlock()
	if !n.Block.Installed(n.installed, n.applied.Members) {
		return nil
	}
	return n.Block.Uninstall()
}

// listen opens a pair of sockets unless it is already open. The kernel chooses the ports, so they never conflict with
// another program's.
func (n *serviceNames) listen(pair *socketPair, name string, addr netip.Addr) error {
	if pair.tcp != nil {
		return nil
	}
	name += "/" + addr.String()
	address := netip.AddrPortFrom(addr, 0).String()
	udp, err := n.Sockets.ListenPacket(name+"/udp", "udp", address)
	if err != nil {
		return err
	}
	tcp, err := n.Sockets.Listen(name+"/tcp", "tcp", address)
	if err != nil {
		_ = udp.Close()
		return err
	}
	*pair = socketPair{udp, tcp, vip.Ports{
		TCP: uint16(tcp.Addr().(*net.TCPAddr).Port),
		UDP: uint16(udp.LocalAddr().(*net.UDPAddr).Port),
	}}
	return nil
}
