//go:build integration

package table

import (
	"net"
	"net/http"
	"net/netip"
	"slices"
	"testing"
	"time"

	"cube/client/network/edge/shortage"
	"cube/internal/test/netnstest"
	"cube/internal/test/waittest"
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

func TestClosedConnectionsGiveUpTheirPorts(t *testing.T) {
	if netnstest.Rerun(t) {
		return
	}
	machine := netnstest.NewPeer(t, "lan", "ip address add 10.0.0.2/24 dev eth0")
	netnstest.Sh(t, "ip address add 10.0.0.1/24 dev lan; echo 40000 40003 >/proc/sys/net/ipv4/ip_local_port_range")
	var l net.Listener
	if err := machine.Do(func() (err error) { l, err = net.Listen("tcp4", ":80"); return err }); err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	go http.Serve(l, nil) // closes each connection after the caller has
	b := &Backend{Addr: netip.MustParseAddrPort("10.0.0.2:80"), service: &Service{shortages: &shortage.Recorder{}}}
	for range 10 {
		waittest.Eventually(t, "a port is free before TIME_WAIT ends", 30*time.Second, func() error {
			conn, err := b.Dial(t.Context())
			if err == nil {
				conn.Close()
			}
			return err
		})
	}
	if got := b.service.shortages.Recent(); !slices.Equal(got, []shortage.Kind{shortage.Ports}) {
		t.Errorf("reported %v", got)
	}
}
