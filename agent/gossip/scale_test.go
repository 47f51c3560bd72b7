package gossip

import (
	"flag"
	"fmt"
	"net"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/memberlist"

	"cube/api"
	"cube/internal/protocol/seal"
	"cube/internal/test/memnet"
	"cube/internal/test/tier"
)

var sizes = flag.String("members", "60", "comma-separated pool sizes for TestScale, each at least 60")

// TestScale is the gossip benchmark. It is a test because only tests can use virtual time.
func TestScale(t *testing.T) {
	tier.Slow(t)
	for size := range strings.SplitSeq(*sizes, ",") {
		members, err := strconv.Atoi(size)
		if err != nil || members < 60 {
			t.Fatalf("-members: %q is not a number of at least 60", size)
		}
		t.Run(size, func(t *testing.T) {
			memnet.Bubble(t, func(t *testing.T) {
				p := &largePool{t: t, net: world(t)}
				p.massStart(members)
				t.Logf("one death is noticed after %s", p.crash(1))
				p.settle()
				t.Logf("the death of a tenth is noticed after %s", p.crash(members/10))
				p.settle()
				p.removeNodes(3)
			})
		})
	}
}

const largePoolServers = 3

// largePool is a pool whose traffic is counted.
type largePool struct {
	t      *testing.T
	net    *memnet.Network
	agents []*keyedAgent // the live members, servers first
	bytes  atomic.Int64  // sent in packets
	dials  atomic.Int64
}

type keyedAgent struct {
	*agent
	name    string
	keyring atomic.Pointer[[]*seal.Key]
}

type countingTransport struct {
	*memnet.Transport
	pool *largePool
}

func (c countingTransport) WriteToAddress(b []byte, a memberlist.Address) (time.Time, error) {
	c.pool.bytes.Add(int64(len(b)))
	return c.Transport.WriteToAddress(b, a)
}

func (c countingTransport) DialAddressTimeout(a memberlist.Address, timeout time.Duration) (net.Conn, error) {
	c.pool.dials.Add(1)
	return c.Transport.DialAddressTimeout(a, timeout)
}

// add starts a member, with metadata of a realistic size.
func (p *largePool) add(self api.Member) {
	i := len(p.agents) + 1
	ip := fmt.Sprintf("10.0.%d.%d", i/256, i%256)
	self.ID = fmt.Sprintf("%036d", i)
	self.ClusterID = strings.Repeat("c", 36)
	self.Datacenter = "dc1"
	self.Version = "1.0.0"
	transport, err := p.net.Host(ip).Transport(":5557")
	if err != nil {
		p.t.Fatal(err)
	}
	a := &keyedAgent{name: memberName(self)}
	a.keyring.Store(new(testKeys()))
	a.agent = startWith(p.t, p.net, ip, Config{Self: self, Transport: countingTransport{transport, p},
		Keys: func() []*seal.Key { return *a.keyring.Load() }}, "10.0.0.1", "10.0.0.2", "10.0.0.3")
	p.agents = append(p.agents, a)
}

// massStart starts all clients within a second. One of them dies as soon as the servers know them all.
func (p *largePool) massStart(members int) {
	for i := range largePoolServers {
		p.add(server(i + 1))
	}
	time.Sleep(2 * time.Second)
	p.dials.Store(0)
	begin := time.Now()
	var early atomic.Int64
	time.AfterFunc(2*time.Second, func() { early.Store(p.bytes.Load() / int64(members) / 1000) })
	clients := members - largePoolServers
	for i := range clients {
		p.add(client(i + 1))
		time.Sleep(time.Second / time.Duration(clients))
	}
	exchanges := float64(p.dials.Load()) / float64(clients)
	p.t.Logf("mass start: %.1f state exchanges for each client", exchanges)
	if exchanges > 1.5 {
		p.t.Error("want about one state exchange for each client")
	}
	p.awaitServers("all members are known", func(s *memberTable) bool { return s.countAlive() == members })
	p.t.Logf("mass start: the servers know all members after %s", time.Since(begin).Round(time.Millisecond))
	settled := make(chan time.Duration, 1)
	go func() { p.settleAt(members); settled <- time.Since(begin).Round(time.Second) }()
	p.t.Logf("mass start: a death is noticed after %s", p.crash(1))
	p.t.Logf("mass start: announcements end after %s, %d kB from each member", <-settled,
		p.bytes.Load()/int64(members)/1000)
	p.t.Logf("mass start: %d kB of that in the first two seconds", early.Load())
	if early.Load() < 45 {
		p.t.Error("want at least 45 kB: announcements stay in the queue for too long")
	}
	var memory runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&memory)
	p.t.Logf("heap of all members: %d MiB", memory.HeapAlloc>>20)
}

func (p *largePool) settle() { p.settleAt(len(p.agents)) }

// settleAt waits for a second in which that many members send little more than their probes.
func (p *largePool) settleAt(members int) {
	const quietBytes = 2000
	for p.t.Context().Err() == nil {
		before := p.bytes.Load()
		time.Sleep(time.Second)
		if p.bytes.Load()-before < int64(members)*quietBytes {
			return
		}
	}
}

func (p *largePool) awaitServers(what string, f func(*memberTable) bool) time.Duration {
	return await(p.t, convergence, what, func() bool {
		return !slices.ContainsFunc(p.agents[:largePoolServers], func(s *keyedAgent) bool { return !f(s.table) })
	})
}

// take removes the newest n clients from the list of live members.
func (p *largePool) take(n int) []*keyedAgent {
	taken := p.agents[len(p.agents)-n:]
	p.agents = p.agents[:len(p.agents)-n]
	return taken
}

// crash cuts the power of n clients, and returns the time until every server has noticed all of them.
func (p *largePool) crash(n int) time.Duration {
	dead := p.take(n)
	for _, a := range dead {
		p.net.Crash(a.ip, memnet.Blackhole)
	}
	return p.awaitServers("the dead have failed", func(s *memberTable) bool { return countFailed(s, dead) == n })
}

func countFailed(table *memberTable, agents []*keyedAgent) (n int) {
	table.mu.Lock()
	defer table.mu.Unlock()
	for _, a := range agents {
		if table.known[a.name].member.Status == api.MemberFailed {
			n++
		}
	}
	return n
}

// removeNodes locks out a running client every ten seconds. It hands out the keys of a rotation in place of the
// servers, at the slowest pace that they allow for.
func (p *largePool) removeNodes(n int) {
	var removed []*keyedAgent
	begin := time.Now()
	before := p.bytes.Load()
	for range n {
		due := time.Now().Add(10 * time.Second)
		removed = append(removed, p.take(1)...)
		old := p.agents[0].keys()[0]
		next := seal.NewKey()
		for _, keys := range [][]*seal.Key{{old, next}, {next, old}, {next}} {
			for _, a := range p.agents {
				a.keyring.Store(&keys)
				time.Sleep(2 * time.Millisecond)
			}
		}
		p.awaitServers("the next removal is due", func(s *memberTable) bool {
			if failed := countFailed(s, p.agents); failed > 0 {
				p.t.Fatalf("%d healthy members have failed", failed)
			}
			return time.Now().After(due)
		})
	}
	p.t.Logf("a removal every ten seconds: %.0f B/s from each member",
		float64(p.bytes.Load()-before)/float64(len(p.agents))/time.Since(begin).Seconds())
	p.awaitServers("the removed have failed", func(s *memberTable) bool { return countFailed(s, removed) == n })
}
