//go:build integration

package vip

import (
	"net/netip"
	"testing"

	"cube/api"
	"cube/internal/test/netnstest"
)

func TestHasIPv6(t *testing.T) {
	if netnstest.Rerun(t) {
		return
	}
	b := NewBlock(netip.MustParsePrefix("10.82.0.0/22"), api.Network{})
	for i, step := range []string{"true", "ip link add cube0 up type bridge; ip address add fe80::1/64 dev cube0 nodad",
		"ip link add lan up type bridge; ip -6 route add default dev lan",
		"ip address add fd63:7562:6500::10.82.0.1/118 dev cube0 nodad"} {
		netnstest.Sh(t, "%s", step)
		if b.HasIPv6() != (i == 3) {
			t.Errorf("after %q, HasIPv6 = %t", step, b.HasIPv6())
		}
	}
}
