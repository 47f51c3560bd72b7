package stream

import (
	"net/netip"
	"testing"

	"cube/api"
)

func TestConnectionsAreShared(t *testing.T) {
	const n = 4096
	client := func(i int) netip.Addr { return netip.AddrFrom4([4]byte{10, 0, 0, byte(i)}) }
	c := newFixture(t).config
	exposed, internal := newLimit(n, c), newInternalLimit(n, c)
	for i := range 2 * n {
		exposed.acquireExposed(client(i%8), api.ServiceName("blog:db", "db"))
		internal.acquire(client(i % 8))
	}
	if exposed.total != n*4/5 || internal.total != n {
		t.Errorf("%d exposed and %d internal connections", exposed.total, internal.total)
	}
	if _, err := exposed.acquireExposed(client(9), api.ServiceName("shop:db", "db")); err != nil {
		t.Errorf("another namespace: %v", err)
	}
	if _, err := internal.acquire(client(9)); err != nil {
		t.Errorf("another container: %v", err)
	}
}
