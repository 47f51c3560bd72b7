//go:build integration

package edge

import (
	"strings"
	"testing"

	"cube/api"
	"cube/api/wording"
	"cube/internal/test/netnstest"
)

func TestIdleNodeReportsAnOverlappingNetwork(t *testing.T) {
	if netnstest.Rerun(t) {
		return
	}
	netnstest.NewPeer(t, "vpn", "true")
	s := &Supervisor{}
	s.table.Network = &networkState{NodeNetwork: api.NodeNetwork{Address: api.Network{}.Nodes().Addr().Next()}}
	for route, want := range map[string]bool{"128.0.0.0/1": false, "10.82.0.0/16": true} {
		netnstest.Sh(t, "ip route flush dev vpn; ip route add %s dev vpn", route)
		n := &api.Node{Attributes: map[string]string{}}
		s.Fingerprint(n)
		if strings.Contains(wording.Attribute(n.Attributes["edge.trouble"]), "overlaps") != want {
			t.Errorf("with a route to %s, got %v", route, n.Attributes)
		}
	}
}
