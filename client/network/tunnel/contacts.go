package tunnel

import (
	"cmp"
	"context"
	"maps"
	"net"
	"net/netip"
	"slices"
	"strings"
	"time"

	"golang.zx2c4.com/wireguard/wgctrl/wgtypes"

	"cube/api"
	"cube/internal/lib/signal"
)

const (
	// responseTimeout is how long a peer may stay silent. WireGuard acknowledges any packet within ten seconds, even if
	// the peer's firewall drops it after decryption.
	responseTimeout = 12 * time.Second
	// abandonedAfter is a little longer than the five seconds between WireGuard's retries.
	abandonedAfter = 7 * time.Second
	// keepaliveSize is the size of the only packet that gets no response.
	keepaliveSize = 32
	discardPort   = 9
)

// contacts tracks which peers owe a response.
type contacts map[wgtypes.Key]contact

type contact struct {
	peer
	waitingSince time.Time // zero if the peer has responded
	lastSent     time.Time
}

// abandoned reports whether WireGuard has stopped trying to reach a silent peer. It retries every five seconds, and
// gives up after about 100 seconds. A packet that is sent before that would only wait in its queue.
func (c contact) abandoned(now time.Time) bool {
	return !c.waitingSince.IsZero() && now.Sub(c.lastSent) > abandonedAfter
}

// next returns the contacts after a new reading of the device's counters.
func (c contacts) next(peers peerSet, now time.Time) contacts {
	next := contacts{}
	for key, p := range peers {
		if p.sent == 0 {
			continue
		}
		old := c[key]
		switch {
		case p.received != old.received:
			next[key] = contact{peer: p}
		case p.sent > old.sent+keepaliveSize:
			next[key] = contact{peer: p, waitingSince: cmp.Or(old.waitingSince, now), lastSent: now}
		default:
			next[key] = contact{peer: p, waitingSince: old.waitingSince, lastSent: old.lastSent}
		}
	}
	return next
}

// silent returns the value of api.AttributeSilentPeers. The peers that fell silent last come first, so that dead
// nodes can't fill the list.
func (c contacts) silent(now time.Time) string {
	overdue := slices.DeleteFunc(slices.Collect(maps.Values(c)), func(p contact) bool {
		return p.waitingSince.IsZero() || now.Sub(p.waitingSince) < responseTimeout
	})
	slices.SortFunc(overdue, func(a, b contact) int {
		return cmp.Or(b.waitingSince.Compare(a.waitingSince), a.address.Compare(b.address))
	})
	var addresses []string
	for _, p := range overdue[:min(len(overdue), api.MaxSilentPeers)] {
		addresses = append(addresses, p.address.String())
	}
	return strings.Join(addresses, " ")
}

// sendProbe sends a packet through the tunnel. The device's counters show whether it arrives.
func sendProbe(from, to netip.Addr) {
	conn, err := net.DialUDP("udp4", &net.UDPAddr{IP: from.AsSlice()},
		&net.UDPAddr{IP: to.AsSlice(), Port: discardPort})
	if err == nil {
		_ = conn.SetDeadline(time.Now().Add(time.Second))
		_, _ = conn.Write([]byte{0})
		conn.Close()
	}
}

// isLocal reports whether an address belongs to this machine, in which case its traffic doesn't use the tunnel.
func isLocal(address netip.Addr) bool {
	conn, err := net.DialUDP("udp4", nil, &net.UDPAddr{IP: address.AsSlice(), Port: discardPort})
	if err != nil {
		return false
	}
	defer conn.Close()
	return conn.LocalAddr().(*net.UDPAddr).IP.Equal(address.AsSlice())
}

// Probe implements client.Tunnel. It takes up to 12 seconds. If the node's own end is down, it blames no peer.
func (t *Tunnel) Probe(ctx context.Context, peers []netip.Addr) []netip.Addr {
	ctx, cancel := context.WithTimeout(ctx, responseTimeout)
	defer cancel()
	silent := slices.DeleteFunc(slices.Clone(peers), isLocal)
	before, err := t.received()
	for pause := 50 * time.Millisecond; err == nil; pause = min(2*pause, time.Second) {
		if len(silent) == 0 || ctx.Err() != nil {
			return silent
		}
		for _, address := range silent {
			sendProbe(t.Network().Address, address)
		}
		signal.Pause(ctx, pause)
		var after map[netip.Addr]int64
		after, err = t.received()
		silent = slices.DeleteFunc(silent, func(a netip.Addr) bool { return after[a] != before[a] })
	}
	return nil
}

// received returns the number of bytes from each peer.
func (t *Tunnel) received() (map[netip.Addr]int64, error) {
	t.mu.Lock()
	d := t.device()
	t.mu.Unlock()
	state, err := d.read()
	bytes := map[netip.Addr]int64{}
	for _, p := range state.peers {
		bytes[p.address] = p.received
	}
	return bytes, err
}
