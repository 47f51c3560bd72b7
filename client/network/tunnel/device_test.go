package tunnel

import (
	"maps"
	"net/netip"
	"testing"
	"time"

	"golang.zx2c4.com/wireguard/wgctrl/wgtypes"

	"cube/internal/protocol/rpc"
)

func private(n byte) netip.Addr { return netip.AddrFrom4([4]byte{10, 82, 128, n}) }

func public(n byte) netip.AddrPort {
	return netip.AddrPortFrom(netip.AddrFrom4([4]byte{192, 0, 2, n}), 5558)
}

func TestPeersBehindNAT(t *testing.T) {
	tunnel := &Tunnel{peers: map[netip.Addr]rpc.TunnelPeer{}}
	for n := byte(1); n <= 3; n++ {
		tunnel.peers[private(n)] = rpc.TunnelPeer{Key: [32]byte{n}, Endpoint: public(n), BehindNAT: n > 1}
	}
	tunnel.peers[public(7).Addr()] = rpc.TunnelPeer{Key: [32]byte{7}} // outside the range
	tunnel.saved.Recent = map[netip.Addr]netip.AddrPort{private(1): public(8), private(3): public(9)}
	learned := peer{address: private(3), endpoint: public(9)}
	for own, want := range map[byte]peerSet{
		1: {{2}: {address: private(2), endpoint: public(2)}, {3}: learned},
		2: {{1}: {address: private(1), endpoint: public(1), keepalive: keepalive}, {3}: learned},
	} {
		tunnel.saved.Network.Address = private(own)
		if got := tunnel.wantedPeers(); !maps.Equal(got, want) {
			t.Errorf("node %d wants %v", own, got)
		}
	}
}

func TestLearnedEndpointStaysUntilThePeerMoves(t *testing.T) {
	has := peerSet{{1}: {address: private(1), endpoint: public(9), sent: 5}}
	wanted := peerSet{{1}: {address: private(1), endpoint: public(1)}}
	if got := has.changesTo(wanted, nil); len(got) > 0 {
		t.Errorf("got %v", got)
	}
	if got := has.changesTo(wanted, map[wgtypes.Key]bool{{1}: true}); !maps.Equal(got, wanted) {
		t.Errorf("after the move, got %v", got)
	}
}

func TestSilentPeers(t *testing.T) {
	var c contacts
	for _, step := range []struct {
		what                   string
		second, sent, received int64
		silent                 bool
	}{
		{"an exchange", 0, 500, 500, false},
		{"a keepalive", 10, 532, 500, false},
		{"a long pause", 100, 532, 500, false},
		{"a request", 101, 700, 500, false},
		{"a retry", 110, 900, 500, false},
		{"no response", 114, 900, 500, true},
		{"a response", 115, 999, 592, false},
	} {
		now := time.Unix(step.second, 0)
		c = c.next(peerSet{{1}: {address: private(1), sent: step.sent, received: step.received}}, now)
		if got := c.silent(now); (got == private(1).String()) != step.silent {
			t.Errorf("after %s, got %q", step.what, got)
		}
	}
}
