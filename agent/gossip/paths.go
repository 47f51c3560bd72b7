package gossip

import (
	"net"
	"net/netip"
	"sync"
	"time"

	"cube/api"
	"cube/internal/protocol/address"
)

const (
	// pathLifetime is how long a packet from an address shows that the address works.
	pathLifetime = time.Minute
	// maxJoinedAt limits what unauthenticated discovery responses can make an agent store.
	maxJoinedAt = 64
)

// paths chooses whether to reach a member at its own address or at its external address. memberlist only knows the own
// address. A paths is safe for concurrent use.
type paths struct {
	self *address.Book

	mu       sync.Mutex
	joinedAt map[netip.Addr]netip.Addr // where this agent has reached servers, by their own address
	heard    map[string]time.Time      // the latest packet by host:port; only for members that have two addresses
}

func newPaths(self *address.Book) *paths {
	return &paths{self: self, joinedAt: map[netip.Addr]netip.Addr{}, heard: map[string]time.Time{}}
}

// addressesOf returns the gossip addresses that are worth trying for a member, best first.
func (p *paths) addressesOf(m api.Member) []string {
	own, self := m.GossipAddr, p.self.Record()
	host := address.Of(p.externalOf(m))
	sameMachine := !self.External.IsValid() && address.Of(own) == self.Own
	// Many routers don't forward packets from inside their network to their own external address.
	sameNetwork := sameMachine || host == self.External
	if !host.IsValid() || sameNetwork {
		return []string{own}
	}
	external := address.WithHost(own, host.String())
	p.mu.Lock()
	defer p.mu.Unlock()
	switch {
	case p.works(external):
		return []string{external}
	case p.works(own): // The packet may have come from a neighbor that has the same private address.
		return []string{own, external}
	}
	return []string{external, own}
}

// externalOf returns the external address that a member announces, or else the one at which it was joined, or "".
func (p *paths) externalOf(m api.Member) string {
	if m.ExternalAddress != "" {
		return m.ExternalAddress
	}
	if at := p.reached(address.Of(m.GossipAddr)); at.IsValid() {
		return at.String()
	}
	return ""
}

// works reports whether a packet has recently come from addr, and starts to watch for one. The caller must hold mu.
func (p *paths) works(addr string) bool {
	at, watched := p.heard[addr]
	if !watched {
		p.heard[addr] = time.Time{}
	}
	return time.Since(at) < pathLifetime
}

// noteSender records that an authentic packet has come from an address. It ignores addresses that are not watched,
// because anyone can replay a packet from another address.
func (p *paths) noteSender(from net.Addr) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.heard) == 0 {
		return
	}
	if _, watched := p.heard[from.String()]; watched {
		p.heard[from.String()] = time.Now()
	}
}

func (p *paths) noteReached(own, at netip.Addr) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.joinedAt) >= maxJoinedAt {
		clear(p.joinedAt)
	}
	p.joinedAt[own] = at
}

func (p *paths) reached(own netip.Addr) netip.Addr {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.joinedAt[own]
}

// JoinedAt returns the other address at which this agent has reached the server with the given own address, or zero.
// A server doesn't take its external address from clients, so they have to remember it themselves.
func (p *Pool) JoinedAt(own netip.Addr) netip.Addr { return p.paths.reached(own) }

// gossipAddresses returns all addresses at which a member may answer.
func (p *Pool) gossipAddresses(m api.Member) []string {
	return address.Both(m.GossipAddr, p.paths.externalOf(m))
}
