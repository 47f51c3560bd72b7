//go:build integration

package stream

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"sync"
	"syscall"
	"testing"
	"time"

	"cube/api"
	"cube/internal/model"
	"cube/internal/protocol/rpc"
	"cube/internal/test/netnstest"
	"cube/internal/test/waittest"
)

// exposed is where the tests' proxy listens, for both TCP and UDP.
const exposed = "127.0.0.1:1883"

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

type newSockets struct{}

func (newSockets) Listen(_, network, address string) (net.Listener, error) {
	return net.Listen(network, address)
}

func (newSockets) ListenPacket(_, network, address string) (net.PacketConn, error) {
	return net.ListenPacket(network, address)
}

// start exposes the service and waits until its ports are open.
func (f *fixture) start(e api.Expose, proxyFrom ...netip.Prefix) *fixture {
	tcp, udp := model.IngressPort{Expose: e, Service: "mqtt"}, model.IngressPort{Expose: e, Service: "mqtt", UDP: true}
	tcp.Listen, tcp.Port = 1883, "tcp"
	udp.Listen, udp.Port = 1883, "udp"
	f.config.Table.Apply(&rpc.RoutingUpdate{Ingress: &model.Ingress{Ports: []model.IngressPort{tcp, udp}}})
	ctx, cancel := context.WithCancel(f.t.Context())
	var wg sync.WaitGroup
	wg.Go(func() { f.Expose(ctx, ExposeConfig{Sockets: newSockets{}, ProxyFrom: proxyFrom}) })
	f.stopAccepting = func() { cancel(); wg.Wait() }
	f.t.Cleanup(func() {
		f.stopAccepting()
		f.Shutdown(ctx)
	})
	f.awaitSockets(2)
	return f
}

func (f *fixture) awaitSockets(n int) {
	waittest.Eventually(f.t, fmt.Sprint(n, " sockets listen"), netnstest.Patience, func() error {
		if got := netnstest.Sh(f.t, "ss -Hltun sport = :1883 | wc -l"); got != fmt.Sprintln(n) {
			return errors.New(got)
		}
		return nil
	})
}

// fallback returns an endpoint that is only chosen if the others fail.
func fallback(address string) model.Endpoint {
	e := endpoint(address)
	e.Distance = model.OtherDatacenter
	return e
}

func unhealthy(address string) model.Endpoint {
	e := endpoint(address)
	e.State = model.EndpointUnhealthy
	return e
}

func listen(t *testing.T, address string) net.Listener {
	l, err := net.Listen("tcp", address)
	check(t, err)
	l.(*net.TCPListener).SetDeadline(time.Now().Add(2 * netnstest.Patience))
	t.Cleanup(func() { l.Close() })
	return l
}

// instance makes a new listener the service's only endpoint.
func (f *fixture) instance(address string) net.Listener {
	f.setEndpoints(endpoint(address))
	return listen(f.t, address)
}

func keep(t *testing.T, conn net.Conn, err error) net.Conn {
	t.Helper()
	check(t, err)
	conn.SetDeadline(time.Now().Add(2 * netnstest.Patience))
	t.Cleanup(func() { conn.Close() })
	return conn
}

func accept(t *testing.T, l net.Listener) net.Conn {
	t.Helper()
	conn, err := l.Accept()
	return keep(t, conn, err)
}

func dial(t *testing.T, network, address string) net.Conn {
	t.Helper()
	conn, err := net.Dial(network, address)
	return keep(t, conn, err)
}

func tryFrom(ip string) (net.Conn, error) {
	return (&net.Dialer{LocalAddr: &net.TCPAddr{IP: net.ParseIP(ip)}}).Dial("tcp", exposed)
}

func dialFrom(t *testing.T, ip string) net.Conn {
	t.Helper()
	conn, err := tryFrom(ip)
	return keep(t, conn, err)
}

// transfer checks that what is written to one connection arrives at the other.
func transfer(t *testing.T, from, to net.Conn) {
	t.Helper()
	io.WriteString(from, "hello")
	expect(t, to, "hello")
}

func expect(t *testing.T, conn net.Conn, want string) {
	t.Helper()
	got := make([]byte, len(want))
	if _, err := io.ReadFull(conn, got); string(got) != want {
		t.Fatalf("got %q (%v), want %q", got, err, want)
	}
}

func expectReset(t *testing.T, conn net.Conn) {
	t.Helper()
	if _, err := conn.Read(make([]byte, 1)); !errors.Is(err, syscall.ECONNRESET) {
		t.Fatalf("got %v, want a reset", err)
	}
}

// expectRefusal checks that a connection is reset. The reset may arrive before Dial returns.
func expectRefusal(t *testing.T, ip string) {
	t.Helper()
	if conn, err := tryFrom(ip); !errors.Is(err, syscall.ECONNRESET) {
		expectReset(t, keep(t, conn, err))
	}
}
