package edgedns

import (
	"net/netip"
	"slices"
	"time"
)

// recordTTL is the shortest that Cloudflare allows.
const recordTTL = time.Minute

// plan says how to change the addresses of a name. Additions must be made first.
type plan struct {
	add, remove []netip.Addr
	shorten     []netip.Addr // their TTL is too long
	kept        []netip.Addr // they stay although they seem to be out of service
}

func (p plan) empty() bool { return len(p.add)+len(p.remove)+len(p.shorten) == 0 }

// makePlan compares the edges with the published addresses and their TTLs. Addresses without an edge must be those of
// former edges.
func makePlan(all edges, published map[netip.Addr]time.Duration) (p plan) {
	var working []netip.Addr
	for _, a := range sorted(all) {
		if !all[a].working() {
			continue
		}
		_, isPublished := published[a]
		switch {
		case isPublished:
			working = append(working, a)
		case all[a].successes >= successesToAdd || len(published) == 0:
			working = append(working, a)
			p.add = append(p.add, a)
		}
	}
	for _, a := range sorted(published) {
		e := all[a]
		out := e == nil || e.shouldLeaveDNS()
		if out && slices.ContainsFunc(working, func(other netip.Addr) bool { return canReplace(other, a) }) {
			p.remove = append(p.remove, a)
			continue
		}
		if out || e.failing() {
			p.kept = append(p.kept, a)
		}
		if published[a] > recordTTL {
			p.shorten = append(p.shorten, a)
		}
	}
	return p
}

// canReplace reports whether the visitors of one address can use another. Many visitors have no IPv6.
func canReplace(other, a netip.Addr) bool { return other.Is4() || a.Is6() }
