package api

import (
	"net/netip"
	"testing"
)

func TestAgentPortIn(t *testing.T) {
	n := &Node{Address: "10.0.0.1", Tunnel: NodeTunnel{Port: 5558},
		Network:    NodeNetwork{Address: netip.MustParseAddr("10.82.0.1")},
		Attributes: map[string]string{AttributeAgentPorts: "127.0.0.1:5555/tcp [::]:5556/tcp 10.0.0.1:5557/udp junk"}}
	for _, c := range []struct {
		port Port
		want int
	}{
		{Port{Static: 5555, Public: new(true)}, 5555},
		{Port{Static: 5555, Address: "127.0.0.1"}, 5555},
		{Port{Static: 5555, Address: "10.0.0.1"}, 0},
		{Port{Static: 5555}, 0},
		{Port{Static: 5555, Public: new(true), Protocol: PortUDP}, 0},
		{Port{Static: 5556}, 5556},
		{Port{Static: 5550, Count: 20, Address: "10.0.0.1"}, 5556},
		{Port{Static: 5557, Address: "10.0.0.1", Protocol: PortUDP}, 5557},
		{Port{Static: 5558, Protocol: PortUDP}, 5558},
		{Port{Static: 5558}, 0},
		{Port{To: 5556}, 0},
	} {
		if got := n.AgentPortIn(c.port); got != c.want {
			t.Errorf("%+v takes the agent's port %d, want %d", c.port, got, c.want)
		}
	}
}
