package dispatcher

import (
	"net"
	"net/netip"
	"strings"
	"sync"

	"cube/api"
	"cube/fsm"
)

// movedNodes holds the nodes that were refused a new address. They have left the stored one, so another node may take
// it. Otherwise, two nodes that swap addresses would wait for each other forever. It is safe for concurrent use.
type movedNodes struct {
	indexes sync.Map // the ModifyIndex of the outdated row, by node ID
}

func (m *movedNodes) add(n *api.Node) { m.indexes.Store(n.ID, n.ModifyIndex) }

// has returns false again once the node's row has changed. A node that is still refused keeps retrying.
func (m *movedNodes) has(n *api.Node) bool {
	index, _ := m.indexes.Load(n.ID)
	return index == n.ModifyIndex
}

// checkAddress decides whether a node may have the address that it advertises. Edges and other nodes send traffic
// there, so it must not lead to themselves or to another member.
//
// A node proves an address by connecting from it. Behind NAT it can't, and then gets any address that isn't taken. Only
// that case looks at other nodes, and only when the address changes.
func checkAddress(snapshot *fsm.Snapshot, servers []string, moved *movedNodes, n *api.Node) error {
	if known := snapshot.Node(n.ID); known != nil && known.Address == n.Address {
		return nil
	}
	refuse := func(why string) error {
		return api.Errorf(api.CodeInvalid, "this node cannot advertise the address %.60q: %s. Set -advertise to an address at which other machines reach this one", n.Address, why)
	}
	ip := net.ParseIP(n.Address)
	address, _ := netip.AddrFromSlice(ip)
	same := func(other string) bool { return ip.Equal(net.ParseIP(other)) }
	switch {
	case ip == nil:
		return refuse("it is not an IP address")
	case n.SourceAddress == "" || same(n.SourceAddress):
		return nil
	case !ip.IsGlobalUnicast():
		return refuse("it connects from another machine (" + n.SourceAddress + ")")
	case strings.HasPrefix(ip.String(), "172.17."):
		return refuse("on other machines, it leads to their own Docker bridge")
	case snapshot.Network().Prefix().Contains(address.Unmap()) || strings.HasPrefix(ip.String(), "fd63:7562:6500:"):
		return refuse("it is in the range of the private network")
	}
	for _, server := range servers {
		if host, _, _ := net.SplitHostPort(server); same(host) {
			if snapshot.EdgeAllowed(n.ID) { // Every node that has joined on a server's machine has this permission.
				return nil
			}
			return refuse("it belongs to a server")
		}
	}
	member := snapshot.MemberKey(n.ID)
	for _, other := range snapshot.NodesAt(address) {
		reinstalled := member != nil && member.Name == other.Name
		sameMachine := other.SourceAddress == n.SourceAddress // Agents on one machine share both addresses.
		if sameMachine || reinstalled {
			continue
		}
		if !moved.has(other) {
			return refuse("it belongs to node " + other.Name + " until that node moves or is removed")
		}
	}
	return nil
}
