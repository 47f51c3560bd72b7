//go:build integration

package table

import (
	"net"
	"net/netip"
	"testing"

	"cube/internal/netnstest"
)

func TestConnectionsShareLocalPorts(t *testing.T) {
	if netnstest.Rerun(t) {
		return
	}
	netnstest.Sh(t, "echo 40000 40003 >/proc/sys/net/ipv4/ip_local_port_range")
	l, err := net.Listen("tcp4", ":80")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	for i := range byte(20) {
		b := &Backend{Addr: netip.AddrPortFrom(netip.AddrFrom4([4]byte{127, 0, 1, i}), 80), service: &Service{}}
		conn, err := b.Dial(t.Context())
		if err != nil {
			t.Fatalf("backend %d: %v", i, err)
		}
		defer conn.Close()
	}
}
