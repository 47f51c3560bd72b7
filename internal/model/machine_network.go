package model

import (
	"cmp"
	"net/netip"
	"slices"

	"cube/api"
)

// MachineNetwork is an IPv4 network that a machine has a route to, or one of the machine's own addresses.
type MachineNetwork struct {
	Prefix     netip.Prefix
	ViaGateway bool   `json:",omitempty"`
	Device     string `json:"-"`
}

// MachineNetworks lists a machine's networks, without those of Cube and without default routes.
type MachineNetworks []MachineNetwork

// Conflict returns a network that keeps the machine from using a cluster's range.
//
// A wider route through a gateway is no conflict. Providers route all of 10.0.0.0/8 that way, which says nothing about
// the addresses in use, and Cube's narrower routes take precedence.
func (list MachineNetworks) Conflict(clusterRange netip.Prefix) (MachineNetwork, bool) {
	for _, n := range list {
		widerRoute := n.ViaGateway && n.Prefix.Bits() < clusterRange.Bits()
		if n.Prefix.Overlaps(clusterRange) && !widerRoute {
			return n, true
		}
	}
	return MachineNetwork{}, false
}

// candidateRanges returns the ranges for a new cluster, the best one first. All are private (RFC 1918), because
// programs only trust a proxy that has such an address.
func candidateRanges() []netip.Prefix {
	return []netip.Prefix{
		// These two avoid the defaults of Kubernetes (10.32/12, 10.96/12, 10.244/16), Podman (from 10.88), Google
		// (10.128/9), DigitalOcean (up to 10.50, and from 10.104) and of most other providers (10.0/16).
		netip.MustParsePrefix(api.DefaultNetworkRange),
		netip.MustParsePrefix("10.58.0.0/15"),
		// This is all that lies outside of both 10.0.0.0/8 and Docker's pools.
		netip.MustParsePrefix("172.16.0.0/16"),
		// Docker gets here late, and skips what is in use. The networks of jobs come right after it.
		netip.MustParsePrefix("172.24.0.0/15"),
	}
}

// FreeRange returns the first candidate that overlaps none of the networks, or else the first without a Conflict. If
// the networks leave no private range, it returns the one for benchmarks.
func (list MachineNetworks) FreeRange() netip.Prefix {
	for _, r := range candidateRanges() {
		if !slices.ContainsFunc(list, func(n MachineNetwork) bool { return n.Prefix.Overlaps(r) }) {
			return r
		}
	}
	for _, r := range candidateRanges() {
		if _, found := list.Conflict(r); !found {
			return r
		}
	}
	return netip.MustParsePrefix(api.BenchmarkRange)
}

// maxJoinNetworks keeps a join request within the size that a server accepts from a stranger.
const maxJoinNetworks = 48

// ForJoinRequest returns the widest networks. It leaves out those that a network on the link already covers.
func (list MachineNetworks) ForJoinRequest() (short MachineNetworks) {
	widestFirst := func(a, b MachineNetwork) int { return cmp.Compare(a.Prefix.Bits(), b.Prefix.Bits()) }
	for _, n := range slices.SortedStableFunc(slices.Values(list), widestFirst) {
		if len(short) == maxJoinNetworks {
			break
		}
		covers := func(wider MachineNetwork) bool { return !wider.ViaGateway && wider.Prefix.Overlaps(n.Prefix) }
		if !slices.ContainsFunc(short, covers) {
			short = append(short, n)
		}
	}
	return short
}
