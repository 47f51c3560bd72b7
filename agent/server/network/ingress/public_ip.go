package ingress

import (
	"net/netip"

	"cube/api"
	"cube/fsm"
	"cube/internal/protocol/address"
)

// edgeAddress is an address at which visitors may reach an edge.
type edgeAddress struct {
	edge *api.EdgeView
	ip   netip.Addr
}

// edgeAddresses returns the addresses of the edges that are not down.
func edgeAddresses(snapshot *fsm.Snapshot, edges []api.EdgeView) (found []edgeAddress) {
	for i := range edges {
		e := &edges[i]
		n := snapshot.Node(e.NodeID)
		if n == nil || e.Status == api.EdgeDown {
			continue
		}
		for _, ip := range append(n.PublicAddresses(), address.Of(e.Address)) {
			if ip.IsValid() {
				found = append(found, edgeAddress{e, ip})
			}
		}
	}
	return found
}

// merits lists what makes the address a good one to show, the most important first. An edge that is loading the latest
// routes counts as working, so that the URL stays the same during an update.
func (a edgeAddress) merits() []bool {
	working := a.edge.Status != api.EdgeDisconnected && a.edge.Status != api.EdgeDraining
	return []bool{working, !a.edge.Denied, address.IsPublic(a.ip), a.ip.Is4()}
}

func (a edgeAddress) betterThan(other edgeAddress) bool {
	theirs := other.merits()
	for i, has := range a.merits() {
		if has != theirs[i] {
			return has
		}
	}
	return false
}

// publicIPURL returns the URL of a route for api.PublicIPHost at the best of the addresses, or "" if there is none.
func publicIPURL(r *api.Route, addresses []edgeAddress) string {
	if len(addresses) == 0 {
		return ""
	}
	best := addresses[0]
	for _, a := range addresses[1:] {
		if a.betterThan(best) {
			best = a
		}
	}
	host := best.ip.String()
	if best.ip.Is6() {
		host = "[" + host + "]"
	}
	return routeURL(&api.Route{Host: host, Path: r.Path}, "http", best.edge.HTTPPort, 80)
}
