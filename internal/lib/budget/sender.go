package budget

import (
	"net/netip"
	"slices"
	"sync/atomic"
)

// sender is an address, or an IPv6 network, while it has connections.
type sender struct {
	accounts  map[*Account]bool // guarded by Budget.mu
	unusual   atomic.Int64      // see Config.PerSender
	unlimited atomic.Bool       // it has turned out to be trusted, or a member
}

// Network returns the address that stands for a sender in limits. Each IPv6 client has at least a /64.
func Network(address netip.Addr) netip.Addr {
	if address.Is6() {
		return netip.PrefixFrom(address, 64).Masked().Addr()
	}
	return address
}

// unusual returns what the account holds beyond the needs of a visitor who is being served. a.mu must be held.
func (a *Account) unusual() int64 {
	switch {
	case a.closed:
		return 0
	case a.kind == Waiting:
		return a.bytes
	}
	return max(0, a.bytes-smallBytes)
}

// HasPlenty reports whether half of each limit is left, so that the connection may use memory that it doesn't need.
func (a *Account) HasPlenty() bool {
	b := a.budget
	return b.Held() <= b.config.Limit/2 && !b.exceeds(a.sender, b.config.PerSender/2)
}

func (b *Budget) exceeds(s *sender, limit int64) bool {
	return limit > 0 && s.unusual.Load() > limit && !s.unlimited.Load()
}

// excessOf returns the accounts to shed so that a's sender is an eighth below its limit. b.mu must be held.
func (b *Budget) excessOf(a *Account) (victims []candidate) {
	if b.trusts(a.address) || b.members()[a.address] {
		a.sender.unlimited.Store(true)
		return nil
	}
	queue := b.candidates(a.sender)
	slices.SortFunc(queue, byBurden)
	excess := a.sender.unusual.Load() - (b.config.PerSender - b.config.PerSender/8)
	for _, c := range slices.Backward(queue) {
		if excess > 0 && c.unusual > 0 {
			victims = append(victims, c)
			excess -= c.unusual
		}
	}
	return victims
}
