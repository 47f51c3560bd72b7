//go:build integration

package vip

import (
	"errors"
	"net"
	"net/netip"
	"os"
	"syscall"
	"testing"
	"time"

	"cube/client/driver"
	"cube/client/driver/netns"
	"cube/internal/test/netnstest"
)

// addSandbox connects a sandbox, and returns its socket on UDP port 53.
func (n *node) addSandbox(ports ...driver.HostPort) (namespace *os.File, socket *net.UDPConn) {
	m := driver.Member{Sandbox: true, Address: netip.MustParseAddr("10.82.0.9"), Ports: ports}
	namespace, err := netns.New()
	check(n.T, err)
	n.Cleanup(func() { namespace.Close() })
	a := driver.Attachment{Member: m, Gateway: n.block.DNS(), Link: n.block.Link(m.Address)}
	check(n.T, netns.Connect(namespace, a))
	check(n.T, n.block.SetMembers(someRedirect(), append(n.members, m)))
	check(n.T, netns.Do(namespace, func() (err error) {
		socket, err = net.ListenUDP("udp4", &net.UDPAddr{Port: 53})
		return err
	}))
	n.Cleanup(func() { socket.Close() })
	return namespace, socket
}

func TestASandboxOnlyGetsItsOwnDatagrams(t *testing.T) {
	if netnstest.Rerun(t) {
		return
	}
	const brief = 300 * time.Millisecond
	n := newNode(t, "10.82.128.1", someRedirect())
	_, first := n.addSandbox(driver.HostPort{Number: 53, To: 53, UDP: true, Public: true})
	visitor := n.listenUDP(n.stranger, 0)
	if source := n.send(visitor, first, "10.0.0.1:53", 10*time.Second); source.Addr().String() != "172.17.0.2" {
		t.Errorf("a visitor's datagram arrived from %s", source)
	}
	if n.send(n.listenUDP(n.web, 0), first, "10.82.0.1:53", brief).IsValid() {
		t.Error("the sandbox gets the queries for the node's DNS server")
	}

	n.sh(nil, "ip link delete cubev0-0009; ip link delete cube0")
	n.sh(n.lan, "ip address add 10.82.0.9 dev lo")
	if n.send(visitor, n.listenUDP(n.lan, 53), "10.0.0.1:53", brief).IsValid() {
		t.Error("a datagram for an ended sandbox has left the machine")
	}
	check(t, n.block.SetMembers(someRedirect(), n.members))
	if _, second := n.addSandbox(); n.send(visitor, second, "10.0.0.1:53", brief).IsValid() {
		t.Error("the next owner of the address has inherited a flow")
	}
}

func TestASandboxRespectsOtherNetworksAndFirewalls(t *testing.T) {
	if netnstest.Rerun(t) {
		return
	}
	n := newNode(t, "10.82.128.1", someRedirect())
	n.sh(nil, `ip link add mine up type bridge; ip address flush docker0; ip link set docker0 master mine
		ip address add 172.17.0.1/24 dev mine
		nft 'add table inet my; add chain inet my fw { type filter hook forward priority 0; }
			add rule inet my fw tcp dport 20001 reject; add rule inet my fw counter drop'
		iptables -A FORWARD -p tcp --dport 20002 -j REJECT; iptables -A FORWARD -j DROP`)
	namespace, _ := n.addSandbox()
	check(t, OpenHostFirewall(t.Context(), true))
	expect := func(want error, address string) {
		t.Helper()
		err := netns.Do(namespace, func() error {
			conn, err := net.DialTimeout("tcp", address, 10*time.Second)
			if err == nil {
				conn.Close()
			}
			return err
		})
		if !errors.Is(err, want) {
			t.Errorf("%s: got %v, want %v", address, err, want)
		}
	}
	expect(nil, "45.0.0.1:80")
	for _, address := range []string{"172.17.0.2:80", "45.0.0.1:20001", "45.0.0.1:20002"} {
		expect(syscall.ECONNREFUSED, address)
	}
	n.sh(nil, "ip tuntap add card mode tap; ip link set card master mine") // Now the bridge is a LAN.
	check(t, n.block.Install(someRedirect(), n.block.members))
	expect(nil, "172.17.0.2:80")
}
