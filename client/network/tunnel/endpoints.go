package tunnel

import (
	"cmp"
	"net/netip"
	"time"

	"golang.zx2c4.com/wireguard/wgctrl/wgtypes"

	"cube/internal/protocol/address"
	"cube/internal/protocol/rpc"
)

// chooseEndpoints picks an endpoint for each peer that has two. While a peer is silent, it alternates between them.
func (t *Tunnel) chooseEndpoints(now time.Time) {
	self := t.peers[t.saved.Network.Address]
	tried := map[wgtypes.Key]netip.AddrPort{}
	for _, p := range t.peers {
		both, ok := t.endpointsOf(self, p)
		if !ok {
			if t.hasWrongEndpoint(p, now) {
				t.moved[p.Key] = true
			}
			continue
		}
		before := t.tried[p.Key]
		recent, inTouch := t.saved.Recent[p.Address]
		tried[p.Key] = cmp.Or(before, both[0])
		if !before.IsValid() && recent == both[1] {
			tried[p.Key] = recent
		}
		if since := t.contacts[p.Key].waitingSince; !since.IsZero() && now.Sub(since) >= responseTimeout {
			timeouts := now.Sub(since) / responseTimeout
			tried[p.Key] = both[timeouts%2]
		}
		// Right after the agent has started, the device may already have an endpoint that works.
		deviceMayKnowBetter := !before.IsValid() && inTouch
		if tried[p.Key] != before && !deviceMayKnowBetter {
			t.moved[p.Key] = true
		}
	}
	t.tried = tried
}

// hasWrongEndpoint reports whether the device gets no answer from an endpoint that is not the peer's. WireGuard
// switches to any sender that has the key, which can be a copy of the machine that is about to stop.
func (t *Tunnel) hasWrongEndpoint(p rpc.TunnelPeer, now time.Time) bool {
	c := t.contacts[p.Key]
	silent := !c.waitingSince.IsZero() && now.Sub(c.waitingSince) >= responseTimeout
	return silent && !p.BehindNAT && c.endpoint != p.Endpoint
}

// endpointsOf returns the two endpoints of a peer, the more promising one first. ok is false if it only has one.
func (t *Tunnel) endpointsOf(self, p rpc.TunnelPeer) (_ [2]netip.AddrPort, ok bool) {
	var joinedAt netip.Addr
	if t.cfg.JoinedAt != nil {
		joinedAt = t.cfg.JoinedAt(p.Endpoint.Addr())
	}
	external := netip.AddrPortFrom(cmp.Or(p.External, joinedAt), p.Endpoint.Port())
	if external.Addr() == self.External {
		// Both nodes are behind the same router. Many routers can't be reached at their external address from inside.
		return [2]netip.AddrPort{p.Endpoint, external}, external.IsValid()
	}
	return [2]netip.AddrPort{external, p.Endpoint}, external.IsValid()
}

// needsKeepalive reports whether a peer may only be able to reach this node after this node has sent to it.
func needsKeepalive(self, p rpc.TunnelPeer) bool {
	if self.BehindNAT {
		behindOtherNAT := p.External.IsValid() && p.External != self.External
		return !p.BehindNAT || behindOtherNAT
	}
	// A node in the servers' own network doesn't know whether it is behind NAT, so go by the addresses.
	return address.IsPrivate(self.Endpoint.Addr()) && address.IsPublic(cmp.Or(p.External, p.Endpoint.Addr()))
}
