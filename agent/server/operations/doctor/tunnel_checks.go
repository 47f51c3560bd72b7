package doctor

import (
	"net/netip"
	"slices"

	"cube/api"
	"cube/api/wording"
)

func checkTunnels(f *Facts, found *findings) {
	callers := map[netip.Addr][]*api.Node{}
	for _, m := range responding(f.Nodes) {
		known := m.Node.SilentPeers() // The cluster status reports these.
		for _, peer := range m.Probes {
			if slices.Contains(m.Facts.SilentPeers, peer) && !slices.Contains(known, peer) {
				callers[peer] = append(callers[peer], m.Node)
			}
		}
	}
	for _, m := range responding(f.Nodes) {
		from := callers[m.Node.Network.Address]
		if len(from) > 0 && m.Node.Attributes[api.AttributeTunnelTrouble] == "" {
			p := wording.BlockedTunnelProblem(m.Node, from)
			blocked := failure(p.Summary, "Tasks on these nodes can't reach each other.", p.Hint)
			found.add(blocked, m.Name, "%s", p.Reason)
		}
	}
	checkLargePackets(f, found)
}

func checkLargePackets(f *Facts, found *findings) {
	names := map[netip.Addr]string{}
	for _, m := range f.Nodes {
		names[m.Node.Network.Address] = m.Name
	}
	for _, m := range responding(f.Nodes) {
		for _, path := range m.Facts.SmallPaths {
			dropped := failure("The network drops large packets", "Tasks on these nodes connect, and then hang.",
				"On both machines, lower the MTU of the interface between them to the size that arrives: 'ip link set INTERFACE mtu SIZE'. Put it in their network settings too. Cube follows without a restart.")
			found.add(dropped, m.Name, "packets of %d bytes get to %s and back, but larger ones are lost",
				path.MTU, names[path.Peer])
		}
	}
}

func checkEncryption(f *Facts, found *findings) {
	const summary = "Traffic between nodes is not encrypted"
	const reason = "Anyone on the network between the machines can read and change your tasks' traffic."
	onOtherMachine := func(m Machine) bool { return m.Node.Address != f.Nodes[0].Node.Address }
	if !slices.ContainsFunc(f.Nodes, onOtherMachine) {
		return
	}
	for _, m := range f.Nodes {
		n := m.Node
		if address, _ := netip.ParseAddr(n.Address); !address.IsGlobalUnicast() || n.Status == api.NodeDown {
			continue
		}
		if why := wording.Tunnel(n); n.Tunnel == (api.NodeTunnel{}) && why != "" {
			found.add(warning(summary, reason, "Run the agent and Docker as root."), m.Name, "tunnel: %s", why)
		}
	}
}
