package status

import (
	"math/rand/v2"
	"net/netip"

	"cube/agent/server/operations/doctor"
	"cube/api"
	"cube/api/wording"
)

// tunnelProblems returns at most one problem for each of the live nodes: those that are ready, and have a session.
func tunnelProblems(live []*api.Node) (problems []api.Problem) {
	callers := map[netip.Addr][]*api.Node{}
	machines := map[string]bool{} // the addresses of up to two machines with a tunnel
	for _, n := range live {
		if !n.Network.Address.IsValid() {
			continue
		}
		if len(machines) < 2 {
			machines[n.Address] = true
		}
		for _, peer := range n.SilentPeers() {
			callers[peer] = append(callers[peer], n)
		}
	}
	for _, n := range live {
		from := callers[n.Network.Address]
		otherMachineHasTunnel := len(machines) > 1 || (len(machines) == 1 && !machines[n.Address])
		switch {
		case n.Attributes[api.AttributeTunnelTrouble] != "":
			problems = append(problems, wording.TunnelDownProblem(n))
		case len(from) > 0:
			problems = append(problems, wording.BlockedTunnelProblem(n, from))
		case n.Tunnel == api.NodeTunnel{} && otherMachineHasTunnel:
			problems = append(problems, wording.NoTunnelProblem(n))
		}
	}
	return problems
}

// maxProbers is the number of nodes that probe their tunnel for the doctor. It is below maxConcurrentFacts, so that
// blocked probes don't hold up the other nodes.
const maxProbers = 64

// assignProbes chooses the peers that each node probes. Up to maxProbers nodes, that covers all pairs. In a larger
// cluster, random nodes share the work, and every node is still probed.
//
// A probe opens its sender's stateful firewall for a few minutes, so a probe in the other direction would miss a closed
// port. A small cluster therefore probes each pair in one direction, and always in the same.
func assignProbes(nodes []doctor.Machine, reachable func(node string) bool) {
	var ends []*doctor.Machine
	for i := range nodes {
		m := &nodes[i]
		if m.Node.Network.Address.IsValid() && m.Node.Status == api.NodeReady && reachable(m.ID) {
			ends = append(ends, m)
		}
	}
	if len(ends) <= maxProbers {
		for i, a := range ends {
			for j, b := range ends[i+1:] {
				from, to := a, b
				if j >= len(ends)/2 { // With three or more nodes, each is then the target of a probe.
					from, to = b, a
				}
				from.Probes = append(from.Probes, to.Node.Network.Address)
			}
		}
		return
	}
	rand.Shuffle(len(ends), func(i, j int) { ends[i], ends[j] = ends[j], ends[i] })
	for i, m := range ends[:maxProbers] {
		for j := range min(len(ends), api.MaxProbedPeers) {
			// Each prober continues in the list where the previous one has stopped.
			position := 1 + i*api.MaxProbedPeers + j
			if peer := ends[position%len(ends)]; peer != m {
				m.Probes = append(m.Probes, peer.Node.Network.Address)
			}
		}
	}
}
