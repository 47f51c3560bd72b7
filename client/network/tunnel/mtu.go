package tunnel

import (
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"net"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/vishvananda/netlink"
	"golang.org/x/net/icmp"
	"golang.org/x/net/ipv4"

	"cube/client/driver/netns"
	"cube/internal/model"
)

const (
	// maxMTU leaves room for WireGuard's headers on paths that go through other tunnels without saying so.
	maxMTU = 1280
	// minMTU bounds what a forged report about a path can do. Below it, the encrypted packets are fragmented.
	minMTU = 576
	// padding is the unit to which WireGuard rounds packets up.
	padding = 16

	// Each round of a probe sends pings whose sizes are pingStep apart. Large pings count as lost once conclusiveRounds
	// rounds have brought replies to smaller ones only.
	pingStep         = 64
	pingRounds       = 8
	conclusiveRounds = 5
	pingInterval     = 400 * time.Millisecond
	pingHeaders      = 28
	ethernetMTU      = 1500
)

// overhead returns the size of the IP, UDP and WireGuard headers in a packet to an endpoint.
func overhead(endpoint netip.AddrPort) int {
	if endpoint.Addr().Unmap().Is4() {
		return 60
	}
	return 80
}

// wantedMTU returns the MTU that fits the routes to all peers, or in a large cluster, to the recent ones.
func (t *Tunnel) wantedMTU(peers peerSet) int {
	mtu := maxMTU
	for _, p := range peers {
		endpoint, recent := t.saved.Recent[p.address]
		if !recent && len(peers) > fewPeers {
			continue
		}
		endpoint = cmp.Or(endpoint, p.endpoint)
		if _, path := netns.RouteTo(endpoint.Addr()); path > 0 {
			mtu = min(mtu, path-overhead(endpoint))
		}
	}
	return max(mtu-mtu%padding, minMTU)
}

func (l *link) setMTU(mtu int) error {
	if l.mtu == mtu {
		return nil
	}
	if err := netlink.LinkSetMTU(l.device(), mtu); err != nil {
		return fmt.Errorf("failed to set the MTU of %s: %w", l.slot, err)
	}
	l.mtu = mtu
	return nil
}

// ProbeMTU implements client.Tunnel. It takes about three seconds at most, and can't judge a peer that ignores pings.
func (t *Tunnel) ProbeMTU(ctx context.Context, peers []netip.Addr) []model.PathMTU {
	t.mu.Lock()
	mtu, known := t.link.mtu, t.peers // The map is never changed in place.
	t.mu.Unlock()
	paths := make([]model.PathMTU, len(peers))
	var probes sync.WaitGroup
	for i, address := range peers {
		if p, ok := known[address]; ok {
			probes.Go(func() {
				outside := make(chan int, 1)
				go func() { outside <- hiddenMTU(ctx, p.Endpoint.Addr().Unmap()) }()
				size := largestPing(ctx, t.Network().Address, address, mtu)
				paths[i] = model.PathMTU{Peer: address, MTU: <-outside}
				if size > 0 && size < mtu {
					paths[i].MTU = size + overhead(p.Endpoint)
				}
			})
		}
	}
	probes.Wait()
	return slices.DeleteFunc(paths, func(p model.PathMTU) bool { return p.MTU == 0 })
}

// hiddenMTU probes the path outside the tunnel, where the agents' own packets are larger. It returns the size that gets
// through if that is less than the kernel believes, or else 0. It only knows IPv4.
func hiddenMTU(ctx context.Context, to netip.Addr) int {
	from, mtu := netns.RouteTo(to)
	if !from.Is4() {
		return 0
	}
	size := largestPing(ctx, from, to, min(mtu, ethernetMTU))
	_, mtu = netns.RouteTo(to) // A router may have told the kernel about the smaller MTU by now.
	if size+pingStep > min(mtu, ethernetMTU) {
		return 0
	}
	return size
}

// largestPing returns the size of the largest packet up to mtu that gets to a peer and back, or 0 if it can't tell.
func largestPing(ctx context.Context, from, to netip.Addr, mtu int) (largest int) {
	conn, err := net.DialIP("ip4:icmp", &net.IPAddr{IP: from.AsSlice()}, &net.IPAddr{IP: to.AsSlice()})
	if err != nil {
		return 0
	}
	defer conn.Close()
	id := rand.N(1 << 16)
	answered := map[int]bool{} // by round
	buffer := make([]byte, mtu)
	for round := 0; round < pingRounds && ctx.Err() == nil; round++ {
		_ = conn.SetDeadline(time.Now().Add(pingInterval))
		// The largest goes first, so that a slow peer or a rate limit doesn't favor the others.
		for size := mtu; size >= max(largest, pingStep); size -= pingStep {
			echo := &icmp.Echo{ID: id, Seq: round, Data: make([]byte, size-pingHeaders)}
			request, _ := (&icmp.Message{Type: ipv4.ICMPTypeEcho, Body: echo}).Marshal(nil)
			_, _ = conn.Write(request) // A failure is a lost packet.
		}
		for {
			n, _, err := conn.ReadFrom(buffer)
			if err != nil {
				break // The deadline ends the round.
			}
			if echo := parseReply(buffer[:n]); echo != nil && echo.ID == id {
				answered[echo.Seq] = true
				largest = max(largest, len(echo.Data)+pingHeaders)
			}
			if largest == mtu || len(answered) == conclusiveRounds {
				return largest
			}
		}
	}
	return 0
}

// parseReply returns nil unless the message is the reply to a ping.
func parseReply(message []byte) *icmp.Echo {
	m, err := icmp.ParseMessage(ipv4.ICMPTypeEchoReply.Protocol(), message)
	if err != nil || m.Type != ipv4.ICMPTypeEchoReply {
		return nil
	}
	echo, _ := m.Body.(*icmp.Echo)
	return echo
}
