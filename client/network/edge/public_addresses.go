package edge

import (
	"net/netip"
	"slices"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"cube/api"
	"cube/internal/protocol/address"
)

// publicAddresses returns where visitors reach the edge. Unless that is configured, it is the first public address of
// each family. s.mu must be held.
func (s *Supervisor) publicAddresses(n *api.Node, in IngressSettings) (found []string) {
	if len(in.PublicAddresses) > 0 {
		return in.PublicAddresses
	}
	candidates := []netip.Addr{address.Of(in.Bind)}
	if in.Bind == "" {
		candidates = append([]netip.Addr{s.cfg.Address}, stableAddresses()...)
	}
	candidates = append(candidates, address.Of(n.ExternalAddress()))
	candidates = slices.DeleteFunc(candidates, func(a netip.Addr) bool {
		return !address.IsPublic(a) || s.table.network().Prefix().Contains(a)
	})
	for _, family := range []func(netip.Addr) bool{netip.Addr.Is4, netip.Addr.Is6} {
		if i := slices.IndexFunc(candidates, family); i >= 0 {
			found = append(found, candidates[i].String())
		}
	}
	return found
}

// stableAddresses leaves out temporary IPv6 addresses, and those on the loopback interface, which machines may share.
func stableAddresses() (addresses []netip.Addr) {
	const loopback = 1
	all, _ := netlink.AddrList(nil, netlink.FAMILY_ALL) // The leader reports an edge that has no address.
	slices.SortStableFunc(all, func(a, b netlink.Addr) int { return a.LinkIndex - b.LinkIndex })
	for _, a := range all {
		ip, ok := netip.AddrFromSlice(a.IP)
		if !ok {
			continue
		}
		shortLived := a.Flags&(unix.IFA_F_TEMPORARY|unix.IFA_F_DEPRECATED) != 0
		if a.LinkIndex != loopback && !shortLived {
			addresses = append(addresses, ip.Unmap())
		}
	}
	return addresses
}
