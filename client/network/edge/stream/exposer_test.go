//go:build integration

package stream

import (
	"io"
	"net"
	"net/netip"
	"testing"

	"github.com/pires/go-proxyproto"

	"cube/api"
	"cube/internal/model"
	"cube/internal/protocol/rpc"
	"cube/internal/test/netnstest"
)

func TestTakenPortIsReportedAndRetried(t *testing.T) {
	if netnstest.Rerun(t) {
		return
	}
	other := listen(t, exposed)
	f := newFixture(t).start(api.Expose{})
	awaitError := func(want string) {
		for failed, changed := f.PortErrors(); failed["1883/tcp"] != want; failed, changed = f.PortErrors() {
			<-changed
		}
	}
	awaitError("address already in use")
	other.Close()
	awaitError("")
	l := f.instance("127.0.0.1:1")
	transfer(t, dial(t, "tcp", exposed), accept(t, l))

	f.config.Table.Apply(&rpc.RoutingUpdate{Ingress: &model.Ingress{}})
	f.awaitSockets(0)
}

func header(t *testing.T, version byte, source, destination string) string {
	h, err := proxyproto.HeaderProxyFromAddrs(version, net.TCPAddrFromAddrPort(netip.MustParseAddrPort(source)),
		net.TCPAddrFromAddrPort(netip.MustParseAddrPort(destination))).Format()
	check(t, err)
	return string(h)
}

func TestProxyProtocolAndFrom(t *testing.T) {
	if netnstest.Rerun(t) {
		return
	}
	const balancer, direct = "127.0.0.2", "127.0.0.3"
	l := newFixture(t).start(api.Expose{ProxyProtocol: true, From: []string{"2001:db8::/32", direct + "/32"}},
		netip.MustParsePrefix(balancer+"/32")).instance("127.0.0.1:1")
	send := func(from, data string) net.Conn {
		conn := dialFrom(t, from)
		io.WriteString(conn, data)
		return conn
	}
	for _, version := range []byte{1, 2} {
		allowed := header(t, version, "[2001:db8::7]:7", "[2001:db8::1]:1883")
		send(balancer, allowed+"hello")
		expect(t, accept(t, l), header(t, 2, "[2001:db8::7]:7", "[2001:db8::1]:1883")+"hello")

		// The instance can speak first, and a header that the client sends never reaches it.
		client, instance := dialFrom(t, direct), accept(t, l)
		expect(t, instance, header(t, 2, client.LocalAddr().String(), exposed))
		transfer(t, instance, client)
		io.WriteString(client, allowed)
		expectReset(t, client)
		expectReset(t, instance)
	}
	expectReset(t, send(balancer, header(t, 2, "192.0.2.1:7", exposed)))
	expectReset(t, send(balancer, "there is no header"))
	expectRefusal(t, "127.0.0.4")
}

func TestAcceptProxyHeader(t *testing.T) {
	if netnstest.Rerun(t) {
		return
	}
	l := AcceptProxyHeader(listen(t, ":1883"), []netip.Prefix{netip.MustParsePrefix("127.0.0.2/32")})
	for from, want := range map[string]string{"127.0.0.2": "192.0.2.1", "127.0.0.3": "127.0.0.3"} {
		client, server := dialFrom(t, from), accept(t, l)
		io.WriteString(client, header(t, 2, "192.0.2.1:7", exposed))
		if got := ipOf(server.RemoteAddr()); got.String() != want {
			t.Errorf("a connection from %s appears to come from %s, want %s", from, got, want)
		}
	}
}
