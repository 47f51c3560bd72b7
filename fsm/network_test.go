package fsm

import (
	"testing"

	"cube/api"
)

func TestTunnelStaysOnBetweenPublicAddresses(t *testing.T) {
	c := newCluster(t)
	join := func(id, address string) {
		n := testNode(id)
		n.Address = address
		n.Tunnel = api.NodeTunnel{PublicKey: id + "AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA=", Port: 5558}
		c.ok(&RegisterNode{Node: n, Ready: true})
	}
	off := &SetNetwork{api.Network{NoTunnel: true}}
	join("n1", "45.1.1.1")
	c.ok(off)
	c.ok(&SetNetwork{})
	join("n2", "10.0.0.2")
	c.refusedSaying(api.CodeConflict, "public address 45.1.1.1", off)
	join("n1", "10.0.0.1")
	c.ok(off)
}
