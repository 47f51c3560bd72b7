// Package memnet is an in-memory network for tests. Its hosts listen, dial and exchange packets, and tests can inject
// faults.
//
// All delays use package time, so they run on the fake clock inside a testing/synctest bubble (see Bubble). A Network
// must be created and used within a single bubble, or outside of all bubbles.
//
// From the application's point of view, connections behave like TCP: they are buffered and support deadlines. Cutting a
// link stalls its connections, and pending data is delivered once the link is healed, as if TCP had retransmitted it.
// Cutting and dialing take the same lock, so a new connection cannot race with a cut.
package memnet

import (
	"math/rand/v2"
	"net"
	"net/netip"
	"sync"
	"time"
)

// Network is a simulated network of hosts. Its methods are safe for concurrent use.
type Network struct {
	mu    sync.Mutex
	hosts map[string]*Host
	// groups maps each host to the group that Partition assigned it to. Unlisted hosts are in group 0.
	groups  map[string]int
	cuts    map[link]bool
	streams map[*stream]struct{} // connections with at least one open end
	changed chan struct{}        // This channel is closed and replaced to tell blocked dials to try again.
	random  *rand.Rand
	latency time.Duration
	jitter  time.Duration
	loss    float64
}

type link struct{ from, to string }

// New returns a network with no hosts or faults. The seed determines packet loss and latency. Tests should print the
// seed on failure.
func New(seed uint64) *Network {
	return &Network{
		hosts:   map[string]*Host{},
		groups:  map[string]int{},
		cuts:    map[link]bool{},
		streams: map[*stream]struct{}{},
		changed: make(chan struct{}),
		random:  rand.New(rand.NewPCG(seed, seed)),
	}
}

// Host returns the host with the given address, creating it if necessary. It panics if ip is not a valid IP address,
// since tests are expected to pass a literal.
func (n *Network) Host(ip string) *Host {
	ip = netip.MustParseAddr(ip).String()
	n.mu.Lock()
	defer n.mu.Unlock()
	h, ok := n.hosts[ip]
	if !ok {
		h = &Host{
			net:       n,
			ip:        ip,
			listeners: map[int]*listener{},
			packets:   map[int]*Transport{},
			nextPort:  firstEphemeral,
		}
		n.hosts[ip] = h
	}
	return h
}

// SetLatency adds a random delay between base and base+jitter to all subsequent traffic. Stream data stays in order,
// but packets may be reordered.
func (n *Network) SetLatency(base, jitter time.Duration) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.latency, n.jitter = base, jitter
}

// SetLoss sets the fraction of packets to drop, from 0 to 1. Stream connections never lose data.
func (n *Network) SetLoss(share float64) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.loss = share
}

// Partition divides the hosts into groups that cannot reach each other. It replaces any earlier partition. All other
// hosts, including future ones, form another group, so Partition([]string{"10.0.0.1"}) isolates a single host.
func (n *Network) Partition(groups ...[]string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	clear(n.groups)
	for i, g := range groups {
		for _, ip := range g {
			n.groups[ip] = i + 1
		}
	}
	n.applyFaults()
}

// Cut blocks traffic from one host to another, leaving the reverse direction intact. New connections can only be
// established if both directions are open.
func (n *Network) Cut(from, to string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.cuts[link{from, to}] = true
	n.applyFaults()
}

// Stall simulates a process that gets no CPU time for d, as its peers see it: traffic from and to the host waits, but
// none is lost, and the host's kernel still accepts connections and acknowledges data. The host's timers keep running.
// Stall doesn't block.
func (n *Network) Stall(ip string, d time.Duration) {
	h := n.Host(ip)
	n.mu.Lock()
	defer n.mu.Unlock()
	h.resumes = time.Now().Add(d)
	n.applyFaults()
	time.AfterFunc(d, func() {
		n.mu.Lock()
		defer n.mu.Unlock()
		n.applyFaults()
	})
}

// stalledFor returns how long traffic between two hosts still has to wait. The caller must hold n.mu.
func stalledFor(a, b *Host) time.Duration {
	if a == b {
		return 0
	}
	return max(0, time.Until(a.resumes), time.Until(b.resumes))
}

// Heal removes all partitions and cuts. Crashed hosts stay down.
func (n *Network) Heal() {
	n.mu.Lock()
	defer n.mu.Unlock()
	clear(n.groups)
	clear(n.cuts)
	n.applyFaults()
}

// Death determines how a host's crash appears to its peers.
type Death int

const (
	// Reset simulates a process crash: existing connections are reset and new ones are refused.
	Reset Death = iota + 1
	// Blackhole simulates a machine crash: peers get no response and dials time out.
	Blackhole
)

// Crash takes a host down. Local operations on its listeners, transports and connections fail immediately, and the host
// cannot listen or dial until Restart is called. The caller must stop any code running on the host.
func (n *Network) Crash(ip string, how Death) {
	h := n.Host(ip)
	n.mu.Lock()
	defer n.mu.Unlock()
	h.down = how
	for _, l := range h.listeners {
		l.shut()
	}
	clear(h.listeners)
	clear(h.packets)
	for s := range n.streams {
		for _, c := range s.ends {
			if c.host == h && !c.gone {
				c.gone, c.crashed = true, true
				c.fail(errHostDown)
			}
		}
	}
	n.applyFaults()
}

// Restart brings a crashed host back up with no listeners or connections. Any connections still held open by its peers
// are reset.
func (n *Network) Restart(ip string) {
	h := n.Host(ip)
	n.mu.Lock()
	defer n.mu.Unlock()
	h.down = 0
	n.applyFaults()
}

// Close crashes all hosts with Reset so that no goroutine stays blocked on the network. This is needed because a bubble
// cannot exit until all of its goroutines have, and some library code, such as raft's NetworkTransport, leaves
// connections open on shutdown.
func (n *Network) Close() {
	n.mu.Lock()
	var ips []string
	for ip := range n.hosts {
		ips = append(ips, ip)
	}
	n.mu.Unlock()
	for _, ip := range ips {
		n.Crash(ip, Reset)
	}
}

// blocked reports whether traffic between the hosts is blocked in the given direction. The caller must hold n.mu.
func (n *Network) blocked(from, to *Host) bool {
	return from.down == Blackhole || to.down == Blackhole ||
		n.groups[from.ip] != n.groups[to.ip] || n.cuts[link{from.ip, to.ip}]
}

// Connects reports whether a connection between two hosts would carry data right now.
func (n *Network) Connects(a, b string) bool {
	from, to := n.Host(a), n.Host(b)
	n.mu.Lock()
	defer n.mu.Unlock()
	return !n.blocked(from, to) && !n.blocked(to, from) && stalledFor(from, to) <= 0
}

// applyFaults applies the current partitions, cuts and crashes to all connections and wakes waiting dials. The caller
// must hold n.mu.
func (n *Network) applyFaults() {
	for s := range n.streams {
		for i, c := range s.ends {
			other := s.ends[1-i]
			held := n.blocked(other.host, c.host)
			if other.crashed && !held && !c.gone {
				c.gone = true // The peer lost this connection when it crashed, so it responds with a reset.
				c.fail(errReset)
			}
			c.in.hold(held || stalledFor(other.host, c.host) > 0)
		}
		if s.ends[0].gone && s.ends[1].gone {
			delete(n.streams, s)
		}
	}
	close(n.changed)
	n.changed = make(chan struct{})
}

// delay returns the latency to apply to the next write or packet.
func (n *Network) delay() time.Duration {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.jitter == 0 {
		return n.latency
	}
	return n.latency + time.Duration(n.random.Int64N(int64(n.jitter)))
}

// send delivers or drops a packet.
func (n *Network) send(from *Transport, to netip.AddrPort, b []byte) {
	delay := n.delay()
	n.mu.Lock()
	lost := n.loss > 0 && n.random.Float64() < n.loss
	n.mu.Unlock()
	if lost {
		return
	}
	p := append([]byte(nil), b...)
	if delay == 0 {
		n.deliver(from, to, p)
		return
	}
	time.AfterFunc(delay, func() { n.deliver(from, to, p) })
}

func (n *Network) deliver(from *Transport, to netip.AddrPort, b []byte) {
	n.mu.Lock()
	defer n.mu.Unlock()
	h := n.hosts[to.Addr().String()]
	if h == nil || n.blocked(from.host, h) {
		return
	}
	if h.down != 0 || from.host.down != 0 {
		return
	}
	if wait := stalledFor(from.host, h); wait > 0 {
		time.AfterFunc(wait, func() { n.deliver(from, to, b) })
		return
	}
	if t := h.packets[int(to.Port())]; t != nil {
		t.enqueue(b, net.UDPAddrFromAddrPort(from.addr))
	}
}
