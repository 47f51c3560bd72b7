//go:build integration

package vip

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os/exec"
	"slices"
	"syscall"
	"testing"
	"time"

	"github.com/google/nftables"

	"cube/api"
	"cube/client/driver"
	"cube/internal/test/netnstest"
	"cube/internal/test/waittest"
)

// node is a machine with two containers, a program, and one peer on each other kind of interface. All ports that the
// tests dial have a listener, so that only the rules can make a connection fail.
type node struct {
	*testing.T
	block                          *Block
	members                        []driver.Member
	web, db, lan, tunnel, stranger *netnstest.Peer
}

// newNode publishes the ports on the given address.
func newNode(t *testing.T, address string, r Redirect) *node {
	n := &node{T: t, block: NewBlock(netip.MustParsePrefix("10.82.0.0/22"), api.Network{})}
	hosts := []netip.Addr{netip.MustParseAddr(address)}
	n.members = []driver.Member{
		{Container: true, Address: netip.MustParseAddr("10.82.0.2")},
		{Container: true, Address: netip.MustParseAddr("10.82.0.3"), Metadata: true, Hosts: hosts,
			Ports: []driver.HostPort{{Number: 20001}}},
		{Hosts: hosts, Ports: []driver.HostPort{{Number: 20002}, {Number: 20003, Public: true}}},
	}
	netnstest.Sh(t, `ip link add cube0 up address 02:00:00:00:00:01 type bridge mcast_snooping 0
		[ ! -e /proc/sys/net/bridge ] || echo 0 | tee /proc/sys/net/bridge/bridge-nf-call-ip*tables
		ip address add 10.82.0.1/22 dev cube0; ip address add fd63:7562:6500::10.82.0.1/118 dev cube0 nodad
		echo 1 >/proc/sys/net/ipv4/ip_forward; ip address add fd00:ec2::254 dev lo`)
	container := func(link string, m driver.Member) *netnstest.Peer {
		defer netnstest.Sh(t, "ip link set %s master cube0", link)
		return netnstest.NewPeer(t, link, fmt.Sprintf(`ip link set eth0 address %s; ip address add %s/22 dev eth0
			ip address add %s/118 dev eth0 nodad; ip route add default via 10.82.0.1
			ip route add default via fd63:7562:6500::10.82.0.1`, m.MAC(), m.Address, IPv6(m.Address)))
	}
	peer := func(link, network string) *netnstest.Peer {
		defer netnstest.Sh(t, "ip address add %s.1/24 dev %s", network, link)
		return netnstest.NewPeer(t, link,
			fmt.Sprintf("ip address add %s.2/24 dev eth0; ip route add default via %[1]s.1", network))
	}
	n.web = container("veth0", n.members[0])
	n.db = container("veth1", n.members[1])
	n.lan = peer("lan", "10.0.0")
	n.tunnel = peer("cube-wg0", "10.82.128")
	n.stranger = peer("docker0", "172.17.0")
	n.sh(n.lan, "ip address add 169.254.169.254 dev lo; ip address add 45.0.0.1 dev lo")
	n.sh(nil, "ip route add default via 10.0.0.2")
	n.sh(nil, "iptables -t nat -A POSTROUTING -s 10.82.0.0/22 ! -o cube0 -j MASQUERADE") // as Docker does
	for _, p := range []*netnstest.Peer{nil, n.db, n.lan, n.tunnel, n.stranger} {
		for _, port := range []string{":80", ":20001", ":20002", ":20003"} {
			check(t, p.Do(func() error {
				l, err := net.Listen("tcp", port)
				if err == nil {
					t.Cleanup(func() { l.Close() })
				}
				return err
			}))
		}
	}
	waittest.Eventually(t, "the bridge is active", netnstest.Patience, func() error { return dial(n.web, "10.82.0.3:80", time.Second) })
	check(t, n.block.AddRoutes())
	check(t, n.block.FilterBridge())
	check(t, n.block.Install(r, nil))
	check(t, n.block.SetMembers(r, n.members))
	return n
}

func (n *node) sh(in *netnstest.Peer, script string) {
	n.Helper()
	check(n.T, in.Do(exec.Command("sh", "-ec", script).Run))
}

func dial(from *netnstest.Peer, address string, timeout time.Duration) error {
	return from.Do(func() error {
		conn, err := net.DialTimeout("tcp", address, timeout)
		if err == nil {
			conn.Close()
		}
		return err
	})
}

func (n *node) expect(want error, from *netnstest.Peer, addresses ...string) {
	n.Helper()
	for _, address := range addresses {
		if err := dial(from, address, 10*time.Second); !errors.Is(err, want) {
			n.Errorf("%s: got %v, want %v", address, err, want)
		}
	}
}

func (n *node) expectSilence(from *netnstest.Peer, addresses ...string) {
	n.Helper()
	for _, address := range addresses {
		err := dial(from, address, 200*time.Millisecond)
		if failure, ok := errors.AsType[net.Error](err); !ok || !failure.Timeout() {
			n.Errorf("%s: got %v, want no answer", address, err)
		}
	}
}

func TestContainersAreRefusedWithARecord(t *testing.T) {
	if netnstest.Rerun(t) {
		return
	}
	n := newNode(t, "10.82.128.1", someRedirect())
	n.expect(nil, n.web, "45.0.0.1:80", "10.0.0.2:20002", "10.0.0.1:80", "10.82.0.1:80", "10.0.0.1:20003")
	n.expect(nil, n.db, "169.254.169.254:80", "[fd00:ec2::254]:80", "10.82.128.1:20001")
	forbidden := []string{"10.82.0.3:80", "[fd63:7562:6500::a52:3]:80", "10.82.4.2:80", "172.17.0.2:80",
		"10.82.128.1:20001", "10.82.128.2:80", "10.0.0.1:20002", "169.254.169.254:80", "[fd00:ec2::254]:80"}
	n.expect(syscall.ECONNREFUSED, n.web, forbidden...)
	refusals, err := n.block.TakeRefusals()
	check(t, err)
	for _, address := range forbidden {
		if !slices.ContainsFunc(refusals, func(r Refusal) bool {
			return r.To.String() == address && IPv4(r.From) == n.members[0].Address && r.Count > 0 && !r.UDP
		}) {
			t.Errorf("%s is missing from %v", address, refusals)
		}
	}
	if again, err := n.block.TakeRefusals(); len(again) > 0 || err != nil {
		t.Errorf("the second call returned %v, %v", again, err)
	}

	n.sh(n.db, "ip link set eth0 down")
	n.sh(n.web, "ip address flush eth0; ip address add 10.82.0.3/22 dev eth0; ip route add default via 10.82.0.1")
	n.expectSilence(n.web, "169.254.169.254:80")
}

func TestOnlyTheTunnelReachesPrivatePorts(t *testing.T) {
	if netnstest.Rerun(t) {
		return
	}
	n := newNode(t, "10.82.128.1", someRedirect())
	for _, insider := range []*netnstest.Peer{nil, n.tunnel} {
		n.expect(nil, insider, "10.82.128.1:20001", "10.82.128.1:20002", "10.82.128.1:20003")
	}
	n.expectSilence(n.tunnel, "10.82.0.3:80", "169.254.169.254:80")
	for _, outsider := range []*netnstest.Peer{n.lan, n.stranger} {
		n.expect(nil, outsider, "10.0.0.1:80", "10.0.0.1:20001", "10.0.0.1:20003")
		n.expectSilence(outsider, "10.82.128.1:20001", "10.82.128.2:80", "10.82.0.3:80", "10.0.0.1:20002")
	}
	check(t, n.block.SetMembers(someRedirect(), nil))
	n.expect(nil, n.lan, "10.0.0.1:20002")
}

func TestWithoutATunnelOnlyTheLANReachesPrivatePorts(t *testing.T) {
	if netnstest.Rerun(t) {
		return
	}
	r := someRedirect()
	r.LAN = netip.MustParseAddr("10.0.0.1")
	n := newNode(t, "10.0.0.1", r)
	private := []string{"10.0.0.1:20001", "10.0.0.1:20002"}
	n.expect(nil, n.lan, private...)
	n.expect(syscall.ECONNREFUSED, n.web, private...)
	n.expectSilence(n.stranger, private...)

	r.LAN = netip.MustParseAddr("10.0.0.2")
	other := NewBlock(netip.MustParsePrefix("10.82.4.0/22"), api.Network{})
	check(t, n.lan.Do(func() error { return other.Install(r, n.members) }))
	n.expect(nil, nil, "10.0.0.2:20002")
	n.expect(nil, n.web, "10.0.0.2:80")

	n.sh(n.lan, "ip route add 10.0.0.1 dev eth0 src 45.0.0.1")
	n.expect(nil, n.lan, "10.0.0.1:80")
	n.expectSilence(n.lan, private...)
}

func TestHostFirewallOnlyOpensForAdmittedPackets(t *testing.T) {
	if netnstest.Rerun(t) {
		return
	}
	n := newNode(t, "10.82.128.1", Redirect{DNS: Ports{80, 80}, Proxy: Ports{80, 80}})
	n.sh(nil, "iptables -P INPUT DROP")
	var conn nftables.Conn
	input := conn.AddChain(&nftables.Chain{Name: "input", Type: nftables.ChainTypeFilter,
		Table:   conn.AddTable(&nftables.Table{Family: nftables.TableFamilyINet, Name: "filter"}),
		Hooknum: nftables.ChainHookInput, Priority: nftables.ChainPriorityFilter,
		Policy: new(nftables.ChainPolicyDrop)})
	check(t, conn.Flush())
	for range 2 {
		check(t, OpenHostFirewall(t.Context(), true))
	}
	rules, err := conn.GetRules(input.Table, input)
	if count := netnstest.Sh(t, "iptables -S INPUT | grep -c cube"); count != "1\n" || len(rules) != 1 {
		t.Errorf("got %q and %d rules (%v), want one each", count, len(rules), err)
	}
	n.expect(nil, n.web, "10.82.0.1:53", "10.83.0.7:5432")
	n.expect(nil, n.tunnel, "10.82.128.1:20002")
	n.expectSilence(n.web, "10.82.0.1:80")
	n.expectSilence(n.tunnel, "10.82.128.1:80")
}

func (n *node) listenUDP(in *netnstest.Peer, port int) (conn *net.UDPConn) {
	n.Helper()
	check(n.T, in.Do(func() (err error) {
		conn, err = net.ListenUDP("udp4", &net.UDPAddr{Port: port})
		return err
	}))
	n.Cleanup(func() { conn.Close() })
	return conn
}

// send returns the source with which a datagram arrives, or the zero value if it doesn't.
func (n *node) send(from, to *net.UDPConn, address string, timeout time.Duration) netip.AddrPort {
	n.Helper()
	_, err := from.WriteToUDPAddrPort([]byte{0}, netip.MustParseAddrPort(address))
	check(n.T, errors.Join(err, to.SetReadDeadline(time.Now().Add(timeout))))
	_, source, _ := to.ReadFromUDPAddrPort(make([]byte, 1))
	return source
}

func TestBroadcastsOnlyReachPublicPorts(t *testing.T) {
	if netnstest.Rerun(t) {
		return
	}
	n := newNode(t, "10.82.128.1", someRedirect())
	n.members[2].Ports = []driver.HostPort{{Number: 7, UDP: true}, {Number: 9, UDP: true, Public: true}}
	check(t, n.block.SetMembers(someRedirect(), n.members))
	private, public := n.listenUDP(nil, 7), n.listenUDP(nil, 9)
	for _, from := range []*net.UDPConn{n.listenUDP(n.lan, 0), n.listenUDP(n.web, 0)} {
		for _, address := range []string{"255.255.255.255", "10.0.0.255", "224.0.0.1"} {
			if source := n.send(from, private, address+":7", 100*time.Millisecond); source.IsValid() {
				t.Errorf("%s reached the private port through %s", source, address)
			}
		}
		if !n.send(from, public, "255.255.255.255:9", 10*time.Second).IsValid() {
			t.Error("the public port is closed")
		}
	}
}

func TestContainersCannotSendFromPortsOfTheMachine(t *testing.T) {
	if netnstest.Rerun(t) {
		return
	}
	n := newNode(t, "10.82.128.1", someRedirect())
	n.sh(nil, "iptables -t nat -I POSTROUTING -p udp --sport 4000 -j MASQUERADE --to-ports 5558") // as by chance
	peer := n.listenUDP(n.lan, 5558)
	if source := n.send(n.listenUDP(n.web, 4000), peer, "10.0.0.2:5558", 200*time.Millisecond); source.IsValid() {
		t.Errorf("a packet arrived from %s", source)
	}
	for port, kept := range map[int]bool{3478: true, 5558: false} {
		from := n.listenUDP(n.web, port)
		waittest.Eventually(t, "only a reserved port is replaced", netnstest.Patience, func() error {
			source := n.send(from, peer, "10.0.0.2:5558", time.Second)
			if source.Addr().String() != "10.0.0.1" || (int(source.Port()) == port) != kept {
				return fmt.Errorf("a packet from port %d arrived from %s", port, source)
			}
			return nil
		})
	}
}

func TestAReloadOpensNothing(t *testing.T) {
	if netnstest.Rerun(t) {
		return
	}
	n := newNode(t, "10.82.128.1", someRedirect())
	n.members = append(n.members, driver.Member{Sandbox: true, Address: netip.MustParseAddr("10.82.0.9"),
		Hosts: n.members[1].Hosts, Ports: []driver.HostPort{{Number: 1, To: 2}, {Number: 3, To: 4, Public: true}}})
	check(t, n.block.SetMembers(someRedirect(), n.members))
	saved := t.TempDir() + "/rules"
	netnstest.Sh(t, "(echo flush ruleset; nft list ruleset) >%s; nft flush ruleset", saved)
	n.expectSilence(n.lan, "10.0.0.1:20002")
	n.expect(syscall.ECONNREFUSED, n.web, "10.82.0.3:80")

	n.block.createdAt = time.Now().Add(-renewInterval)
	check(t, n.block.Renew(someRedirect(), n.members))
	netnstest.Sh(t, "nft -f %s", saved)
	n.block.Close()
	n.expectSilence(n.lan, "10.0.0.1:20002")
	n.expect(nil, n.tunnel, "10.82.128.1:20002")
}

func TestAConnectionThroughAGapEnds(t *testing.T) {
	if netnstest.Rerun(t) {
		return
	}
	n := newNode(t, "10.82.128.1", someRedirect())
	n.block.Close() // as on a kernel that can't protect a table
	n.members[2].Ports = []driver.HostPort{{Number: 7}, {Number: 7, UDP: true}}
	server, err := net.Listen("tcp", ":7")
	check(t, err)
	defer server.Close()
	datagrams := n.listenUDP(nil, 7)
	for _, from := range []*netnstest.Peer{n.lan, n.web} {
		n.sh(nil, "nft flush ruleset")
		var caller net.Conn
		check(t, from.Do(func() (err error) {
			caller, err = net.Dial("tcp", "10.0.0.1:7")
			return err
		}))
		defer caller.Close()
		accepted, err := server.Accept()
		check(t, err)
		defer accepted.Close()
		sender := n.listenUDP(from, 0)
		source := n.send(sender, datagrams, "10.0.0.1:7", 10*time.Second)
		check(t, n.block.Install(someRedirect(), n.members))

		// The server speaks first, so the kernel takes it for the caller.
		fmt.Fprint(accepted, "hello")
		_, _ = caller.Read(make([]byte, 5))
		fmt.Fprint(caller, "request")
		check(t, accepted.SetReadDeadline(time.Now().Add(300*time.Millisecond)))
		if got, _ := accepted.Read(make([]byte, 1)); got > 0 {
			t.Errorf("the connection from %s still works", source.Addr())
		}
		n.send(datagrams, sender, source.String(), time.Second)
		if n.send(sender, datagrams, "10.0.0.1:7", 300*time.Millisecond).IsValid() {
			t.Errorf("datagrams from %s still arrive", source.Addr())
		}
	}
}

func TestForwardingForSandboxesMakesNoRouter(t *testing.T) {
	if netnstest.Rerun(t) {
		return
	}
	r := someRedirect()
	n := newNode(t, "10.82.128.1", r)
	n.expect(nil, n.stranger, "10.0.0.2:80")
	n.sh(nil, "echo 0 >/proc/sys/net/ipv4/ip_forward")
	var err error
	r.NoRouter, err = EnsureForwarding(true)
	check(t, errors.Join(err, n.block.Install(r, n.members)))
	if forwardingOf("lan") == "0" {
		t.Error("forwarding is off")
	}
	n.expectSilence(n.stranger, "10.0.0.2:80")
	check(t, n.block.Uninstall())
	n.expectSilence(n.stranger, "10.0.0.2:80")
}

func TestConnectionsFitTheirRoute(t *testing.T) {
	if netnstest.Rerun(t) {
		return
	}
	n := newNode(t, "10.82.128.1", someRedirect())
	n.sh(nil, "ip link set lan mtu 1100")
	check(t, n.web.Do(func() error {
		conn, err := net.Dial("tcp", "45.0.0.1:80")
		check(t, err)
		defer conn.Close()
		raw, _ := conn.(*net.TCPConn).SyscallConn()
		return raw.Control(func(fd uintptr) {
			size, err := syscall.GetsockoptInt(int(fd), syscall.IPPROTO_TCP, syscall.TCP_MAXSEG)
			if size < 1000 || size > 1060 {
				t.Errorf("segments have %d bytes (%v)", size, err)
			}
		})
	}))
}
