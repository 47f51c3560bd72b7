package fsm

import (
	"hash/fnv"
	"net/netip"

	"cube/api"
)

// checkNetwork refuses a change of the private network while instances run, because containers can't follow it.
func (s *state) checkNetwork(network api.Network) error {
	if network == s.network {
		return nil
	}
	for row := range s.nodes.rows.Scan {
		if row.live > 0 {
			return api.Errorf(api.CodeConflict, "network: the range would change from %s, and the instances on node %s would lose their addresses. Stop all jobs, change the setting, and run them again", s.network.Prefix(), row.node.Name)
		}
		if own, _ := netip.ParseAddr(row.node.Address); network.Prefix().Contains(own) {
			return api.Errorf(api.CodeConflict,
				"network: node %s has the address %s. Choose a range that your machines don't use", row.node.Name, own)
		}
	}
	return s.checkAddressesFit(network)
}

// setNetwork makes each node register again, which it must do before it gets more work.
func (s *state) setNetwork(network api.Network) {
	if network == s.network {
		return
	}
	old := s.network
	s.network = network
	s.moveAddresses(old)
	for row := range s.nodes.rows.Scan {
		s.touch(WatchKey{Table: TableNodes, Key: row.id})
	}
}

// Network returns the settings of the private network.
func (t *tables) Network() api.Network { return t.network }

// joinNetwork sets n.Network for a node that registers. A new private address is derived from the node's ID. A node
// therefore gets the same address again after the cluster is restored from an older backup. And a new node rarely gets
// the address of a removed one.
func (s *state) joinNetwork(n *api.Node) error {
	n.Network = api.NodeNetwork{Network: s.network}
	if err := s.checkTunnel(n); err != nil {
		return err
	}
	if n.Tunnel == (api.NodeTunnel{}) {
		return nil
	}
	pool := s.network.Nodes()
	if row, known := s.nodes.get(n.ID); known && pool.Contains(row.node.Network.Address) {
		n.Network.Address = row.node.Network.Address
		return nil
	}
	hash := fnv.New32a()
	hash.Write([]byte(n.ID))
	size := api.PrefixSize(pool)
	for i := range size {
		address := api.AddressAt(pool, (hash.Sum32()+i)%size)
		// Some programs mistake addresses that end in 0 or 255 for network or broadcast addresses.
		last := address.As4()[3]
		if last == 0 || last == 255 {
			continue
		}
		if !s.hasNodeAt(address) {
			n.Network.Address = address
			return nil
		}
	}
	return api.Errorf(api.CodeConflict, "all node addresses in %s are in use. Remove the nodes that are down", pool)
}

func (t *tables) hasNodeAt(private netip.Addr) bool {
	return len(t.nodes.withField(fieldPrivateAddress, private.String())) > 0
}

// checkTunnel keeps a node from disturbing the tunnels of others. WireGuard identifies a peer by its key, and would
// send packets in a circle if the peer's endpoint was inside the tunnel.
func (t *tables) checkTunnel(n *api.Node) error {
	if own, _ := netip.ParseAddr(n.Address); t.network.Nodes().Contains(own.Unmap()) {
		return api.Errorf(api.CodeInvalid, "the address %s is in the range of the private network. Set -advertise to another address, or change the network's range with 'cube settings apply'", own)
	}
	key := n.Tunnel.PublicKey
	row, known := t.nodes.get(n.ID)
	unchanged := known && row.node.Tunnel.PublicKey == key
	if key == "" || unchanged {
		return nil
	}
	if owners := t.nodes.withField(fieldTunnelKey, key); len(owners) > 0 {
		return api.Errorf(api.CodeInvalid, "the tunnel's key belongs to node %s", owners[0].Name)
	}
	return nil
}
