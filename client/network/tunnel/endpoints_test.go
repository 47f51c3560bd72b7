package tunnel

import (
	"net/netip"
	"testing"
	"time"

	"golang.zx2c4.com/wireguard/wgctrl/wgtypes"

	"cube/internal/protocol/rpc"
)

func TestEndpointsOfTranslatedPeers(t *testing.T) {
	inside := netip.MustParseAddrPort("10.0.0.2:5558")
	for name, c := range map[string]struct {
		external, joinedAt, recent, want netip.AddrPort
		silent, keepalive                time.Duration
	}{
		"at another provider": {external: public(2), want: public(2), keepalive: keepalive},
		"same router":         {external: public(1), want: inside},
		"already in touch":    {external: public(2), recent: inside, want: inside, keepalive: keepalive},
		"silent":              {external: public(2), silent: responseTimeout, want: inside, keepalive: keepalive},
		"still silent": {external: public(2), silent: 2 * responseTimeout, want: public(2),
			keepalive: keepalive},
		"unaware of its NAT": {joinedAt: public(2), want: public(2), keepalive: keepalive},
	} {
		now, key := time.Now(), wgtypes.Key{2}
		list := rpc.PeerList{}.
			Append(rpc.TunnelPeer{Address: private(1), Key: [32]byte{1}, External: public(1).Addr(), BehindNAT: true}).
			Append(rpc.TunnelPeer{Address: private(2), Key: key, Endpoint: inside, External: c.external.Addr(),
				BehindNAT: c.external.IsValid()})
		tunnel := &Tunnel{peers: map[netip.Addr]rpc.TunnelPeer{}, moved: map[wgtypes.Key]bool{key: true},
			contacts: contacts{key: {waitingSince: now.Add(-c.silent)}}}
		if err := list.ApplyTo(tunnel.peers); err != nil {
			t.Fatal(err)
		}
		tunnel.cfg.JoinedAt = func(netip.Addr) netip.Addr { return c.joinedAt.Addr() }
		tunnel.saved.Network.Address = private(1)
		tunnel.saved.Recent = map[netip.Addr]netip.AddrPort{private(2): c.recent}
		tunnel.chooseEndpoints(now)
		if got := tunnel.wantedPeers()[key]; got.endpoint != c.want || got.keepalive != c.keepalive {
			t.Errorf("%s: got %s and keepalive %s, want %s and %s", name, got.endpoint, got.keepalive, c.want,
				c.keepalive)
		}
	}
}

func TestSilentPeerGetsItsRecordedEndpointBack(t *testing.T) {
	for name, c := range map[string]struct {
		learned    netip.AddrPort
		silent     time.Duration
		nat, reset bool
	}{
		"led astray":           {learned: public(9), silent: responseTimeout, reset: true},
		"may still respond":    {learned: public(9), silent: time.Second},
		"at its own endpoint":  {learned: public(2), silent: responseTimeout},
		"only known by itself": {learned: public(9), silent: responseTimeout, nat: true},
	} {
		now, key := time.Now(), wgtypes.Key{2}
		tunnel := &Tunnel{moved: map[wgtypes.Key]bool{},
			peers:    map[netip.Addr]rpc.TunnelPeer{private(2): {Key: key, Endpoint: public(2), BehindNAT: c.nat}},
			contacts: contacts{key: {peer: peer{endpoint: c.learned}, waitingSince: now.Add(-c.silent)}}}
		tunnel.chooseEndpoints(now)
		if tunnel.moved[key] != c.reset {
			t.Errorf("%s: reset is %t", name, !c.reset)
		}
	}
}
