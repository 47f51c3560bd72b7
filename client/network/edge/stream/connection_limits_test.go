package stream

import (
	"net/netip"
	"testing"
)

func TestConnectionsAreShared(t *testing.T) {
	const n = 4096
	client := func(i int) netip.Addr { return netip.AddrFrom4([4]byte{10, 0, 0, byte(i)}) }
	internal := newInternalLimit(n, newFixture(t).config)
	for i := range 2 * n {
		internal.acquire(client(i % 8))
	}
	if internal.total != n {
		t.Errorf("%d connections", internal.total)
	}
	if _, err := internal.acquire(client(9)); err != nil {
		t.Errorf("another container: %v", err)
	}
}

func TestConnectionLimitFollowsTheMemory(t *testing.T) {
	if got := connectionLimit(4 * 10 * connectionCost); got != 10 {
		t.Errorf("got %d, want 10", got)
	}
}
