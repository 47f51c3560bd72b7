//go:build integration

package stream

import (
	"context"
	"errors"
	"io"
	"net"
	"net/netip"
	"sync"
	"testing"

	"cube/api"
	"cube/internal/model"
	"cube/internal/protocol/rpc"
	"cube/internal/test/netnstest"
	"cube/internal/test/waittest"
)

// toDatabase leads all traffic to port 5432 of the service db.
type toDatabase struct{}

func (toDatabase) Name(netip.Addr) string { return "db.db" }

func (d toDatabase) TCPDestination(*net.TCPConn) (netip.AddrPort, error) {
	return d.UDPDestination(netip.AddrPort{}, netip.AddrPort{})
}

func (toDatabase) UDPDestination(_, _ netip.AddrPort) (netip.AddrPort, error) {
	return netip.ParseAddrPort("10.83.0.1:5432")
}

func TestAllowIsEnforced(t *testing.T) {
	if netnstest.Rerun(t) {
		return
	}
	const node, web, foreign, unknown, address = "127.0.0.1", "127.0.0.2", "127.0.0.3", "127.0.0.4", "127.0.0.1:20000"
	f := newFixture(t)
	f.SetCallers(map[netip.Addr]string{netip.MustParseAddr(web): "0.web.web",
		netip.MustParseAddr(foreign): "0.db.db.shop.ns"})
	allow := func(l api.AllowList) {
		f.config.Table.Apply(&rpc.RoutingUpdate{Services: []*model.Service{{Name: "db.db", Job: "db", Task: "db",
			Version: 1, Endpoints: []model.Endpoint{endpoint(address)}, Ports: []api.ServicePort{
				{Label: "tcp", At: 5432, Allow: l}, {Label: "udp", At: 5432, UDP: true, Allow: l}}}}})
		f.Enforce()
	}
	allow(nil)
	udp, err := net.ListenPacket("udp", exposed)
	check(t, err)
	tcp, instance := listen(t, exposed), listen(t, address)
	var wg sync.WaitGroup
	wg.Go(func() { f.ServeNames(t.Context(), toDatabase{}, udp, tcp) })
	t.Cleanup(func() { wg.Wait(); f.Shutdown(t.Context()) })
	socket, err := net.ListenUDP("udp", net.UDPAddrFromAddrPort(netip.MustParseAddrPort(address)))
	datagrams := keep(t, socket, err)
	sender := func(ip string) net.Conn {
		conn, err := (&net.Dialer{LocalAddr: &net.UDPAddr{IP: net.ParseIP(ip)}}).Dial("udp", exposed)
		return keep(t, conn, err)
	}
	counted := func(job string, udp bool) {
		t.Helper()
		ctx, cancel := context.WithTimeout(t.Context(), netnstest.Patience)
		defer cancel()
		if got := f.Refusals().Await(ctx); len(got) != 1 || got[0].Caller.Job != job || got[0].UDP != udp {
			t.Fatalf("counted %+v, want one refusal of %s", got, job)
		}
	}

	expectRefusal(t, unknown)
	expectRefusal(t, foreign)
	counted("shop:db", false)
	io.WriteString(sender(foreign), "wrong")
	counted("shop:db", true)
	transfer(t, sender(web), datagrams)
	fromNode, toNode := dialFrom(t, node), accept(t, instance)
	fromWeb, toWeb := dialFrom(t, web), accept(t, instance)

	allow(api.AllowList{"web"})
	transfer(t, fromWeb, toWeb)

	allow(api.AllowList{"shop:*"})
	expectReset(t, fromWeb)
	expectReset(t, toWeb)
	waittest.Eventually(t, "the UDP flow ends", netnstest.Patience, func() error {
		if open := netnstest.Sh(t, "ss -Hun dport = :20000"); open != "" {
			return errors.New(open)
		}
		return nil
	})
	transfer(t, fromNode, toNode)
	transfer(t, dialFrom(t, foreign), accept(t, instance))
	transfer(t, sender(foreign), datagrams)
}
