package status

import (
	"fmt"
	"net/netip"
	"slices"
	"testing"

	"cube/agent/server/operations/doctor"
	"cube/api"
)

func tunneledNodes(count uint32) (nodes []*api.Node) {
	for i := range count {
		nodes = append(nodes, &api.Node{Name: fmt.Sprint("n", i), Address: fmt.Sprint("192.0.2.", i),
			Status: api.NodeReady, Attributes: map[string]string{}, Tunnel: api.NodeTunnel{Port: 5558},
			Network: api.NodeNetwork{Address: api.AddressAt(api.Network{}.Nodes(), i)}})
	}
	return nodes
}

func TestTunnelProblems(t *testing.T) {
	nodes := append(tunneledNodes(3), &api.Node{Name: "rootless"})
	nodes[0].Attributes[api.AttributeSilentPeers] = "10.82.128.1 10.82.128.2 10.82.128.77 nonsense"
	nodes[2].Attributes[api.AttributeTunnelTrouble] = "no TUN"
	var got []string
	for _, p := range tunnelProblems(nodes) {
		got = append(got, p.Name+": "+p.Summary)
	}
	if !slices.Equal(got, []string{"n1: Tunnel is blocked", "n2: Tunnel is down", "rootless: Node has no tunnel"}) {
		t.Errorf("got %q", got)
	}
}

func TestProbesAreBoundedAndReachEveryNode(t *testing.T) {
	for count, limit := range map[uint32]int{3: 3, 4: 6, 5000: maxProbers * api.MaxProbedPeers} {
		var machines []doctor.Machine
		for _, n := range tunneledNodes(count) {
			machines = append(machines, doctor.Machine{Node: n})
		}
		assignProbes(machines, func(string) bool { return true })
		var probes []netip.Addr
		for _, m := range machines {
			probes = append(probes, m.Probes...)
		}
		slices.SortFunc(probes, netip.Addr.Compare)
		if probed := len(slices.Compact(probes)); len(probes) > limit || probed != int(count) {
			t.Errorf("%d probes reach %d of %d nodes", len(probes), probed, count)
		}
	}
}
