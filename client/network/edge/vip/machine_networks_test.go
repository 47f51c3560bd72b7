//go:build integration

package vip

import (
	"testing"

	"cube/api"
	"cube/internal/test/netnstest"
)

func TestRangeAvoidsTheMachinesNetworks(t *testing.T) {
	if netnstest.Rerun(t) {
		return
	}
	// Another cluster on this machine is no reason to choose another range.
	install(t, newClient(t, t.TempDir(), api.DefaultNetworkRange), "10.82.0.1")
	const gateway = "ip route add 10.0.0.1 dev lan; ip route add 10.0.0.0/8 via 10.0.0.1"
	for _, c := range []struct {
		setup, want string
		conflict    bool
	}{
		{"ip address add 10.0.0.2/24 dev lan; ip route add default via 10.0.0.1", api.DefaultNetworkRange, false},
		{"ip address add 10.0.0.2/8 dev lan", "172.16.0.0/16", true},
		{"ip address add 10.0.0.2/32 dev lan; " + gateway, "172.16.0.0/16", false},
		{"ip address add 10.83.0.2/32 dev lan; " + gateway, "172.16.0.0/16", true},
		{"ip route add 10.83.7.0/24 dev lan table 52", "10.58.0.0/15", true},
	} {
		netnstest.Sh(t, "ip link add lan up type bridge; %s", c.setup)
		networks, err := MachineNetworks()
		check(t, err)
		if got := networks.FreeRange(); got.String() != c.want {
			t.Errorf("%s: got %s, want %s", c.setup, got, c.want)
		}
		if err := Overlap(api.Network{}.Prefix()); (err != "") != c.conflict {
			t.Errorf("%s: for the default range, got %v", c.setup, err)
		}
		netnstest.Sh(t, "ip link delete lan")
	}
}
