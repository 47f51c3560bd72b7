//go:build integration

package vip

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"cube/api"
	"cube/client/driver"
	"cube/client/driver/netns"
	"cube/internal/test/netnstest"
	"cube/internal/test/waittest"
)

// advertise has the LAN's router announce itself until the node has a default route.
func (n *node) advertise() {
	waittest.Eventually(n.T, "the node has IPv6", netnstest.Patience, func() error {
		if netns.MachineHasIPv6() {
			return nil
		}
		return errors.Join(errors.New("no route"), n.lan.Do(func() error {
			link, err := net.InterfaceByName("eth0")
			check(n.T, err)
			fd, err := unix.Socket(unix.AF_INET6, unix.SOCK_RAW, unix.IPPROTO_ICMPV6)
			check(n.T, err)
			defer unix.Close(fd)
			check(n.T, unix.SetsockoptInt(fd, unix.IPPROTO_IPV6, unix.IPV6_MULTICAST_HOPS, 255))
			message := [16]byte{0: 134, 6: 8} // valid for half an hour
			return unix.Sendto(fd, message[:], 0,
				&unix.SockaddrInet6{Addr: netip.IPv6LinkLocalAllNodes().As16(), ZoneId: uint32(link.Index)})
		}))
	})
}

// newNodeThatGainsIPv6 starts from containers for which the engine has set up no IPv6.
func newNodeThatGainsIPv6(t *testing.T, r Redirect) *node {
	n := newNode(t, "10.82.128.1", r)
	n.sh(nil, `ip -6 address flush cube0; ip link add mine up type bridge mcast_snooping 0
		ip link set docker0 master mine; ip address add fd01::1/64 dev lan nodad
		ip address add fd02::1/64 dev mine nodad`)
	n.sh(n.stranger, "ip address add fd02::2/64 dev eth0 nodad; ip route add default via fd02::1")
	n.sh(n.lan, `ip address add fd01::2/64 dev eth0 nodad; ip address add 2a45::1 dev lo
		ip route add default via fd01::1; echo 1 >/proc/sys/net/ipv6/conf/eth0/forwarding`)
	if OwnsIPv6Forwarding(true) {
		t.Error("a machine without IPv6 would forward it")
	}
	n.advertise()
	r.NoRouter6 = OwnsIPv6Forwarding(true)
	bridge := &driver.Bridge{Name: "cube0", Subnet6: IPv6Prefix(n.block.Prefix())}
	check(t, errors.Join(n.block.Install(r, n.members), EnsureIPv6Forwarding()))
	u := netns.ReadUplink(netns.EthernetMTU)
	check(t, netns.FollowBridge(bridge, u))
	for i, container := range []*netnstest.Peer{n.web, n.db} {
		n.sh(container, "echo 1 >/proc/sys/net/ipv6/conf/all/disable_ipv6")
		var namespace *os.File
		check(t, container.Do(func() (err error) {
			namespace, err = os.Open("/proc/thread-self/ns/net")
			return err
		}))
		defer namespace.Close()
		a := driver.Attachment{Member: n.members[i], Address6: bridge.Address6(n.members[i].Address)}
		check(t, netns.FollowContainer(namespace, a, u))
	}
	return n
}

func TestIPv6IsOnlyAWayOut(t *testing.T) {
	if netnstest.Rerun(t) {
		return
	}
	n := newNodeThatGainsIPv6(t, someRedirect())
	const db = "[fd63:7562:6500::a52:3]:80"
	n.expect(nil, n.web, "[2a45::1]:80", "[fd01::1]:20003")
	n.expect(nil, n.db, "[fd00:ec2::254]:80", "[::1]:80")
	n.expect(nil, nil, db)
	n.expect(syscall.ECONNREFUSED, n.web, db, "[fd02::2]:80", "[fd01::1]:20002", "[fd00:ec2::254]:80")
	n.expect(nil, n.stranger, "[fd02::1]:80")
	n.expectSilence(n.lan, db, "[fd01::1]:20002", "[fd02::2]:80")
	n.expectSilence(n.stranger, db, "[2a45::1]:80")

	n.sh(n.db, "ip address add fe80::3/64 dev eth0 nodad")
	for _, source := range []string{"ip address add fe80::2/64 dev eth0 nodad",
		"ip -6 address flush eth0 scope link; ip route replace fe80::/64 dev eth0"} {
		n.sh(n.web, source)
		for _, address := range []string{"[fe80::3%%%d]:80", "[fe80::1%%%d]:20002"} {
			check(t, n.web.Do(func() error {
				link, err := net.InterfaceByName("eth0")
				if err == nil && dial(nil, fmt.Sprintf(address, link.Index), 300*time.Millisecond) == nil {
					t.Errorf("after %q, a container reaches %s", source, address)
				}
				return err
			}))
		}
	}
	if n.block.HasIPv6() {
		t.Error("service names would get IPv6 addresses")
	}
	n.sh(nil, "nft 'add table inet my; add chain inet my fw { type filter hook forward priority 0; policy drop; }'")
	check(t, OpenHostFirewall(t.Context(), true))
	n.expect(nil, n.db, "[2a45::1]:80")
}

func TestForwardingKeepsRouterAdvertisements(t *testing.T) {
	if netnstest.Rerun(t) {
		return
	}
	n := newNodeThatGainsIPv6(t, someRedirect())
	n.sh(nil, "ip -6 route delete default; echo 1 >/proc/sys/net/ipv6/conf/lan/accept_ra") // as ifup does
	n.advertise()
	check(t, n.block.Uninstall())
	if !netns.MachineHasIPv6() || netns.IPv6Setting("all", "forwarding") != "0" {
		t.Error("the machine isn't as it was")
	}
}

func TestWithoutATunnelTheLANReachesPrivatePortsOverIPv6(t *testing.T) {
	if netnstest.Rerun(t) {
		return
	}
	r := someRedirect()
	r.LAN = netip.MustParseAddr("fd01::1")
	n := newNodeThatGainsIPv6(t, r)
	r.LAN = netip.MustParseAddr("fd01::2")
	other := NewBlock(netip.MustParsePrefix("10.82.4.0/22"), api.Network{})
	check(t, n.lan.Do(func() error { return other.Install(r, n.members) }))
	n.block.Close()
	netnstest.Sh(t, "(echo flush ruleset; nft list ruleset) >%s/rules; nft -f %[1]s/rules", t.TempDir())
	n.expect(nil, nil, "[fd01::2]:20002")
	n.expect(nil, n.web, "[fd01::2]:80")
	n.expect(syscall.ECONNREFUSED, n.web, "[fd01::1]:20002")
}

func TestASandboxFollowsTheMachine(t *testing.T) {
	if netnstest.Rerun(t) {
		return
	}
	n := newNodeThatGainsIPv6(t, someRedirect())
	namespace, _ := n.addSandbox()
	m := n.block.members[len(n.members)]
	a := driver.Attachment{Member: m, Address6: IPv6(m.Address), Link: n.block.Link(m.Address)}
	follows := func(mtu int, want error) {
		t.Helper()
		netnstest.Sh(t, "ip link set lan mtu %d", mtu)
		check(t, errors.Join(netns.FollowSandbox(namespace, a), netns.FollowSandbox(namespace, a)))
		check(t, netns.Do(namespace, func() error {
			_, got := netns.RouteTo(netip.MustParseAddr("45.0.0.1"))
			if err := dial(nil, "[2a45::1]:80", 10*time.Second); got != mtu || (err == nil) != (want == nil) {
				return fmt.Errorf("got an MTU of %d and %v, want %d and %v", got, err, mtu, want)
			}
			return nil
		}))
	}
	follows(1400, nil)
	n.sh(nil, "ip -6 route delete default")
	follows(1500, syscall.ENETUNREACH)
	n.advertise()
	follows(1450, nil)
}
