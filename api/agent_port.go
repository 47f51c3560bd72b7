package api

import (
	"net/netip"
	"strings"
)

// AttributeAgentPorts lists where a node's agent listens, separated by spaces, as in "127.0.0.1:5555/tcp".
const AttributeAgentPorts = "agent.ports"

// AgentPortIn returns a static port of p on which Cube itself listens on the node. It returns 0 if there is none.
func (n *Node) AgentPortIn(p Port) int {
	if tunnel := int(n.Tunnel.Port); p.UDP() && p.Holds(tunnel) {
		return tunnel
	}
	for entry := range strings.FieldsSeq(n.Attributes[AttributeAgentPorts]) {
		text, protocol, _ := strings.Cut(entry, "/")
		listener, err := netip.ParseAddrPort(text)
		if err != nil {
			continue
		}
		sameProtocol := p.UDP() == (protocol == PortUDP)
		if !sameProtocol || !p.Holds(int(listener.Port())) {
			continue
		}
		address := listener.Addr().String()
		onAllAddresses := listener.Addr().IsUnspecified() || p.IsPublic()
		sameAddress := address == p.Address || address == n.PortAddress()
		if onAllAddresses || sameAddress {
			return int(listener.Port())
		}
	}
	return 0
}
