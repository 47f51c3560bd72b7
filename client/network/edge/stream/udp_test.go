//go:build integration

package stream

import (
	"fmt"
	"io"
	"net"
	"strings"
	"testing"
	"time"

	"cube/api"
	"cube/internal/test/netnstest"
	"cube/internal/test/waittest"
)

// echoUDP starts an instance that returns each datagram with a prefix.
func echoUDP(t *testing.T, address, prefix string) net.PacketConn {
	conn, err := net.ListenPacket("udp", address)
	check(t, err)
	t.Cleanup(func() { conn.Close() })
	go func() {
		for data := new(buffer); ; {
			n, from, err := conn.ReadFrom(data[:])
			if err != nil {
				return
			}
			conn.WriteTo(append([]byte(prefix), data[:n]...), from)
		}
	}()
	return conn
}

func TestUDPRepliesComeFromTheAddressThatWasUsed(t *testing.T) {
	if netnstest.Rerun(t) {
		return
	}
	echoUDP(t, "[::1]:1", "a")
	newFixture(t).start(api.Expose{}).setEndpoints(endpoint("[::1]:1"))
	for _, address := range []string{exposed, "127.0.0.9:1883", "[::1]:1883"} {
		client := dial(t, "udp", address)
		for _, datagram := range []string{"hello", "", strings.Repeat("x", 60000)} {
			io.WriteString(client, datagram)
			expect(t, client, "a"+datagram)
		}
	}
}

func TestUDPFrom(t *testing.T) {
	if netnstest.Rerun(t) {
		return
	}
	echoUDP(t, "127.0.0.1:1", "")
	f := newFixture(t).start(api.Expose{From: []string{"127.0.0.0/8"}})
	f.setEndpoints(endpoint("127.0.0.1:1"))
	io.WriteString(dial(t, "udp", "[::1]:1883"), "denied")
	allowed := dial(t, "udp", exposed)
	transfer(t, allowed, allowed)
	f.exposedUDP.mu.Lock()
	defer f.exposedUDP.mu.Unlock()
	if f.exposedUDP.total != 1 {
		t.Errorf("flows: %v", f.exposedUDP.byOwner)
	}
}

func TestUDPFlowStaysWithItsInstanceUntilThatFails(t *testing.T) {
	if netnstest.Rerun(t) {
		return
	}
	const a, b, c = "127.0.0.1:1", "127.0.0.1:2", "127.0.0.1:3"
	echoUDP(t, a, "a")
	echoUDP(t, b, "b")
	third := echoUDP(t, c, "c")
	f := newFixture(t).start(api.Expose{})
	client := dial(t, "udp", exposed)
	f.setEndpoints(fallback(a))
	for range 3 {
		client.Write(nil)
		expect(t, client, "a")
		f.setEndpoints(fallback(a), endpoint(b))
	}
	movesTo := func(want string) {
		t.Helper()
		waittest.Eventually(t, "the flow leads to "+want, netnstest.Patience, func() error {
			client.SetReadDeadline(time.Now().Add(200 * time.Millisecond))
			client.Write(nil)
			got := make([]byte, 1)
			if _, err := client.Read(got); string(got) != want {
				return fmt.Errorf("got %q, %v", got, err)
			}
			return nil
		})
	}
	f.setEndpoints(endpoint(b))
	movesTo("b")
	f.setEndpoints(unhealthy(b), endpoint(c), fallback(a))
	movesTo("c")
	third.Close()
	movesTo("a")
}

func TestUDPFloodLeavesPortsForOtherPrograms(t *testing.T) {
	if netnstest.Rerun(t) {
		return
	}
	netnstest.Sh(t, "echo 40000 40029 > /proc/sys/net/ipv4/ip_local_port_range")
	echoUDP(t, "127.0.0.1:1", "")
	newFixture(t).start(api.Expose{}).setEndpoints(endpoint("127.0.0.1:1"))
	established := dial(t, "udp", exposed)
	for i := range byte(100) {
		transfer(t, established, established) // The proxy has now read all earlier datagrams.
		dialer := net.Dialer{LocalAddr: &net.UDPAddr{IP: net.IPv4(127, 0, 1, i), Port: 2}}
		conn, err := dialer.Dial("udp", exposed)
		keep(t, conn, err).Write(nil)
	}
	dial(t, "udp", "127.0.0.1:53")
}

func TestUDPWithANewSocketForEachQuery(t *testing.T) {
	if netnstest.Rerun(t) {
		return
	}
	echoUDP(t, "127.0.0.1:1", "")
	f := newFixture(t)
	f.exposedUDP.max = 40
	f.start(api.Expose{}).setEndpoints(endpoint("127.0.0.1:1"))
	for range 200 {
		client := dial(t, "udp", exposed)
		transfer(t, client, client)
	}
	waittest.Eventually(t, "evicted flows free their ports", netnstest.Patience, func() error {
		if got := netnstest.Sh(t, "ss -Hun dport = :1 | wc -l"); got != "10\n" {
			return fmt.Errorf("%s sockets", got)
		}
		return nil
	})
}
