//go:build integration

package vip

import (
	"testing"

	"cube/internal/netnstest"
)

func TestHasIPv6(t *testing.T) {
	if netnstest.Rerun(t) {
		return
	}
	netnstest.Sh(t, `for name in ipv4 local unique global; do ip link add name $name up type bridge; done
		ip address add 172.17.0.1/16 dev ipv4
		ip address add fe80::1/64 dev local nodad
		ip address add fd00::1/64 dev unique nodad
		ip address add 2001:db8::1/64 dev global nodad`)
	for bridge, want := range map[string]bool{
		"ipv4": false, "local": false, "unique": true, "global": true, "missing": false, "": false,
	} {
		if got := HasIPv6(bridge); got != want {
			t.Errorf("HasIPv6(%q) = %t, want %t", bridge, got, want)
		}
	}
}

func TestHasIPv6CostsNoMoreWithManyContainers(t *testing.T) {
	if netnstest.Rerun(t) {
		return
	}
	allocations := func() float64 { return testing.AllocsPerRun(20, func() { HasIPv6("docker0") }) }
	netnstest.Sh(t, "ip link add docker0 up type bridge; ip address add fd00::1/64 dev docker0 nodad")
	alone := allocations()
	netnstest.Sh(t, `for i in $(seq 100); do
			echo link add veth$i type veth peer name peer$i
			echo address add fe80::$i/64 dev veth$i nodad
		done | ip -batch -`)
	if got := allocations(); got > 1.5*alone {
		t.Errorf("%.0f allocations with 200 other interfaces, but %.0f without", got, alone)
	}
}
