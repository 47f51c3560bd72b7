//go:build integration

package edge

import (
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/google/nftables"
	"github.com/hashicorp/go-hclog"
	mdns "github.com/miekg/dns"

	"cube/api"
	"cube/client/network/edge/dns"
	"cube/client/network/edge/stream"
	"cube/client/network/edge/table"
	"cube/client/network/edge/vip"
	"cube/internal/lib/budget"
	"cube/internal/model"
	"cube/internal/protocol/rpc"
	"cube/internal/test/netnstest"
	"cube/internal/test/waittest"
)

// namesMachine is the test's network namespace, with a container on the first bridge.
type namesMachine struct {
	*testing.T
	container *netnstest.Peer
	registry  string
	lastPort  uint16
}

func newNamesMachine(t *testing.T) *namesMachine {
	m := &namesMachine{T: t, registry: t.TempDir(), lastPort: 20000}
	m.addBridge(0)
	return m
}

// addBridge creates the bridge of a block, and replaces m.container by one on that bridge.
func (m *namesMachine) addBridge(index int) {
	t, subnet := m.T, fmt.Sprint("10.82.", 4*index)
	m.container = netnstest.NewPeer(t, fmt.Sprint("veth", index),
		fmt.Sprintf("ip address add %s.2/22 dev eth0; ip route add default via %[1]s.1", subnet))
	netnstest.Sh(t, `ip link add cube%d up type bridge mcast_snooping 0
		ip link set veth%[1]d master cube%[1]d
		ip address add %[2]s.1/22 dev cube%[1]d`, index, subnet)
	// The kernel activates a bridge in the background, and drops datagrams that wait too long for that.
	waittest.Eventually(t, "the container reaches the host", netnstest.Patience, func() error {
		if _, err := m.dial(m.container, "tcp", subnet+".1", "1"); !errors.Is(err, syscall.ECONNREFUSED) {
			return fmt.Errorf("got %v, want a refusal", err)
		}
		return nil
	})
}

func (m *namesMachine) check(err error) {
	m.Helper()
	if err != nil {
		m.Fatal(err)
	}
}

// reply answers all connections and datagrams on a port with text.
func (m *namesMachine) reply(in *netnstest.Peer, port uint16, text string) {
	m.check(in.Do(func() error {
		tcp, tcpErr := net.Listen("tcp4", fmt.Sprint(":", port))
		udp, udpErr := net.ListenPacket("udp4", fmt.Sprint(":", port))
		if err := errors.Join(tcpErr, udpErr); err != nil {
			return err
		}
		m.Cleanup(func() { tcp.Close(); udp.Close() })
		go func() {
			for conn, err := tcp.Accept(); err == nil; conn, err = tcp.Accept() {
				io.WriteString(conn, text)
				conn.Close()
			}
		}()
		go func() {
			data := make([]byte, 1)
			for _, from, err := udp.ReadFrom(data); err == nil; _, from, err = udp.ReadFrom(data) {
				udp.WriteTo([]byte(text), from)
			}
		}()
		return nil
	}))
}

func (m *namesMachine) dial(in *netnstest.Peer, network, ip, port string) (conn net.Conn, err error) {
	err = in.Do(func() error {
		conn, err = net.DialTimeout(network, net.JoinHostPort(ip, port), netnstest.Patience)
		return err
	})
	if err == nil {
		m.Cleanup(func() { conn.Close() })
	}
	return conn, err
}

func (m *namesMachine) receive(conn net.Conn, want string, timeout time.Duration) error {
	conn.SetDeadline(time.Now().Add(timeout))
	if _, udp := conn.(*net.UDPConn); udp {
		io.WriteString(conn, "?")
	}
	got := make([]byte, 100)
	n, err := conn.Read(got)
	if err == nil && string(got[:n]) != want {
		return fmt.Errorf("%s says %q, want %q", conn.RemoteAddr(), got[:n], want)
	}
	return err
}

// reaches checks port 80 over both protocols, from the container and from the host.
func (m *namesMachine) reaches(ip, want string) {
	m.Helper()
	for _, in := range []*netnstest.Peer{m.container, nil} {
		for _, network := range []string{"tcp", "udp"} {
			conn, err := m.dial(in, network, ip, "80")
			m.check(err)
			m.check(m.receive(conn, want, netnstest.Patience))
		}
	}
}

// namesClient serves the names of one client on the machine.
type namesClient struct {
	*namesMachine
	claim vip.Config
	table *table.Table
	names *serviceNames
	stop  func()
}

func (m *namesMachine) newClient() *namesClient {
	c := &namesClient{namesMachine: m, table: table.New(false),
		claim: vip.Config{Dir: m.TempDir(), Registry: m.registry}}
	c.start()
	return c
}

func (c *namesClient) start() {
	block, err := vip.Claim(c.claim)
	c.check(err)
	logger := hclog.New(&hclog.LoggerOptions{Level: hclog.Debug})
	streams := stream.New(stream.Config{Table: c.table, Logger: logger,
		Budget: budget.New(budget.Config{Limit: 1 << 30})})
	container := block.DNS().Next()
	streams.SetCallers(map[netip.Addr]string{container: "0.app.app", vip.IPv6(container): "0.app.app"})
	state := &networkState{}
	c.names, err = listenNames(namesConfig{Block: block, Table: c.table, Streams: streams, Sockets: inheritSockets(nil),
		Logger: logger, Network: func() *networkState { return state }})
	c.check(err)
	ctx, cancel := context.WithCancel(c.Context())
	var wg sync.WaitGroup
	wg.Go(func() { c.names.run(ctx) })
	c.stop = func() {
		cancel()
		wg.Wait()
		streams.Shutdown(ctx)
	}
	c.Cleanup(c.stop)
}

// run replaces a service's instances. It starts one instance per text, which replies with that text.
func (c *namesClient) run(name string, texts ...string) {
	s := &model.Service{Name: name, Version: 1, Ports: []api.ServicePort{{Label: "a", At: 80}, {Label: "b", At: 80,
		UDP: true}}}
	s.Address = api.AddressAt(api.Network{}.Services(), crc32.ChecksumIEEE([]byte(name))>>16)
	for _, text := range texts {
		c.lastPort++
		c.reply(nil, c.lastPort, text)
		s.Endpoints = append(s.Endpoints, model.Endpoint{ID: api.ID(c.lastPort),
			Address: netip.MustParseAddr("127.0.0.1"),
			Ports:   []uint16{c.lastPort, c.lastPort}})
	}
	c.table.Apply(&rpc.RoutingUpdate{Services: []*model.Service{s}})
}

func (c *namesClient) missing(names ...string) {
	for _, name := range names {
		c.table.Apply(&rpc.RoutingUpdate{Services: []*model.Service{{Name: name, Version: 1, Missing: true}}})
	}
}

// ask returns the address of a name, or the response code if there is no address.
func (c *namesClient) ask(conn net.Conn, name string, kind uint16, timeout time.Duration) (string, error) {
	reply, _, err := (&mdns.Client{Timeout: timeout}).ExchangeWithConn(
		new(mdns.Msg).SetQuestion(name+".cube.internal.", kind), &mdns.Conn{Conn: conn})
	switch {
	case err != nil:
		return "", err
	case len(reply.Answer) == 0:
		return mdns.RcodeToString[reply.Rcode], nil
	}
	return mdns.Field(reply.Answer[0], 1), nil
}

func (c *namesClient) lookup(network, name string, kind uint16) string {
	c.Helper()
	conn, err := c.dial(c.container, network, c.names.Block.DNS().String(), "53")
	c.check(err)
	result, err := c.ask(conn, name, kind, netnstest.Patience)
	c.check(err)
	return result
}

func (c *namesClient) address(name string) string { return c.lookup("udp", name, mdns.TypeA) }

func TestNamesWorkBesideOtherListeners(t *testing.T) {
	if netnstest.Rerun(t) {
		return
	}
	m := newNamesMachine(t)
	m.reply(nil, 53, "another DNS server")
	m.reply(nil, 80, "the host")
	m.reply(m.container, 80, "the caller itself")
	c := m.newClient()
	c.run("api", "api")
	m.reaches(c.lookup("udp", "api", mdns.TypeA), "api")
	m.reaches(c.lookup("tcp", "api", mdns.TypeA), "api")
	m.reaches("10.82.0.1", "the host")
}

func TestNameKeepsItsAddress(t *testing.T) {
	if netnstest.Rerun(t) {
		return
	}
	c := newNamesMachine(t).newClient()
	c.run("db")
	cached := c.address("db")
	start := time.Now()
	conn, err := c.dial(c.container, "tcp", cached, "80")
	if err == nil {
		err = c.receive(conn, "", netnstest.Patience)
	}
	if !errors.Is(err, syscall.ECONNRESET) || time.Since(start) < 5*time.Second {
		t.Errorf("without instances: got %v after %s, want a reset after 5s", err, time.Since(start))
	}
	c.run("db", "first")
	c.reaches(cached, "first")
	c.missing("db")
	if got := c.address("db"); got != "NXDOMAIN" {
		t.Errorf("a stopped job resolves to %s", got)
	}
	c.stop()
	c.start()
	c.run("other", "other")
	c.address("other")
	c.run("db", "moved")
	c.reaches(cached, "moved")
}

func TestNamesOfTwoClustersOnOneMachine(t *testing.T) {
	if netnstest.Rerun(t) {
		return
	}
	m := newNamesMachine(t)
	second := *m
	second.lastPort += 100
	second.addBridge(1)
	a, b := m.newClient(), second.newClient()
	a.run("db", "a")
	b.run("db", "b")
	m.reaches(a.address("db"), "a")
	conn, err := b.dial(b.container, "tcp", b.address("db"), "80") // The host itself reaches the first cluster.
	m.check(err)
	m.check(m.receive(conn, "b", netnstest.Patience))
	a.stop()
	m.check(vip.Release(a.claim))
	b.reaches(b.address("db"), "b")
}

func TestNamesRecoverForClientsThatKeepTheirSocket(t *testing.T) {
	if netnstest.Rerun(t) {
		return
	}
	c := newNamesMachine(t).newClient()
	c.run("db", "db")
	flow, flowErr := c.dial(c.container, "udp", c.address("db"), "80")
	resolver, err := c.dial(c.container, "udp", "10.82.0.1", "53")
	c.check(errors.Join(flowErr, err))
	work := func() error {
		_, err := c.ask(resolver, "db", mdns.TypeA, time.Second)
		return errors.Join(err, c.receive(flow, "db", time.Second))
	}
	waittest.Eventually(t, "the sockets work", netnstest.Patience, work)

	c.stop()
	c.start()
	waittest.Eventually(t, "they reach the new ports", netnstest.Patience, work)

	netnstest.Sh(t, "ip route delete local 10.82.0.1 dev lo; ip route flush 10.83.0.0/16")
	var firewall nftables.Conn
	firewall.FlushRuleset()
	c.check(firewall.Flush())
	waittest.Eventually(t, "the rules and routes are back", netnstest.Patience, work)
}

func TestNamesFromOneUDPSocketAreToldApart(t *testing.T) {
	if netnstest.Rerun(t) {
		return
	}
	c := newNamesMachine(t).newClient()
	var socket *net.UDPConn
	c.check(c.container.Do(func() (err error) {
		socket, err = net.ListenUDP("udp4", nil)
		return err
	}))
	socket.SetDeadline(time.Now().Add(netnstest.Patience))
	c.run("a", "a")
	c.run("b", "b")
	for _, name := range []string{"a", "b", "a", "b"} {
		to, got := netip.MustParseAddrPort(c.address(name)+":80"), make([]byte, 1)
		socket.WriteToUDPAddrPort(got, to)
		if _, from, err := socket.ReadFromUDPAddrPort(got); from != to || string(got) != name {
			t.Fatalf("sent to %s at %s, got %q from %s (%v)", name, to, got, from, err)
		}
	}
}

func TestNamesAreClosedToTheLAN(t *testing.T) {
	if netnstest.Rerun(t) {
		return
	}
	c := newNamesMachine(t).newClient()
	c.run("db", "db")
	neighbor := netnstest.NewPeer(t, "lan", "ip address add 10.0.0.2/24 dev eth0; ip route add default via 10.0.0.1")
	netnstest.Sh(t, "ip address add 10.0.0.1/24 dev lan")
	_, err := c.dial(neighbor, "tcp", "10.0.0.1", fmt.Sprint(c.lastPort))
	c.check(err)
	for _, address := range []string{"10.82.0.1:53", c.address("db") + ":80", c.names.dns.tcp.Addr().String(),
		fmt.Sprint("10.0.0.1:", c.names.dns.ports.TCP)} {
		if neighbor.Do(func() error {
			_, err := net.DialTimeout("tcp", address, 300*time.Millisecond)
			return err
		}) == nil {
			t.Errorf("a neighbor can connect to %s", address)
		}
	}
	conn, err := c.dial(neighbor, "udp", "10.82.0.1", "53")
	c.check(err)
	if _, err := c.ask(conn, "db", mdns.TypeA, 300*time.Millisecond); err == nil {
		t.Error("a neighbor can resolve names")
	}
}

func TestNamesGetIPv6AddressesWhenContainersDo(t *testing.T) {
	if netnstest.Rerun(t) {
		return
	}
	c := newNamesMachine(t).newClient()
	c.run("db", "db")
	if got := c.lookup("udp", "db", mdns.TypeAAAA); got != "NOERROR" {
		t.Errorf("AAAA without IPv6: %s", got)
	}
	netnstest.Sh(t, "ip address add fd63:7562:6500::a52:1/118 dev cube0 nodad")
	c.check(c.container.Do(exec.Command("sh", "-ec",
		"ip address add fd63:7562:6500::a52:2/118 dev eth0 nodad; "+
			"ip route add default via fd63:7562:6500::a52:1").Run))
	waittest.Eventually(t, "there is an AAAA record", netnstest.Patience, func() error {
		_, err := netip.ParseAddr(c.lookup("udp", "db", mdns.TypeAAAA))
		return err
	})
	c.reaches(c.lookup("udp", "db", mdns.TypeAAAA), "db")
}

// TestNamesWithTheSystemResolver checks the search list against the resolver in the host's C library.
func TestNamesWithTheSystemResolver(t *testing.T) {
	if netnstest.Rerun(t) {
		return
	}
	c := newNamesMachine(t).newClient()
	for _, name := range []string{"db", "db.shop", "db.blog", "db.team.ns"} {
		c.run(name)
	}
	c.missing("db.wiki", "db.shop.team.ns", "db.shop.other.ns", "db.other.ns")
	conf := filepath.Join(t.TempDir(), "resolv.conf")
	for job, want := range map[string]string{
		"shop": "db.shop", "blog": "db.blog", "wiki": "db", "team:shop": "db.team.ns", "other:shop": "",
	} {
		c.check(os.WriteFile(conf, fmt.Appendf(nil, "nameserver 10.82.0.1\nsearch %s\noptions %s timeout:30\n",
			strings.Join(dns.SearchList(job)[:2], " "), strings.Join(dns.Options(), " ")), 0o644))
		got := netnstest.Sh(t, "unshare -m sh -ec 'mount --bind %s /etc/resolv.conf; getent -s dns ahosts db || true'",
			conf)
		if want != "" {
			want = c.address(want)
		}
		if address, _, _ := strings.Cut(got, " "); address != want {
			t.Errorf("db in job %s: got %q, want %q", job, got, want)
		}
	}
}
