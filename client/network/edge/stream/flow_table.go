package stream

import (
	"fmt"
	"net/netip"
	"os"
	"sync"
	"time"

	"golang.org/x/time/rate"

	"cube/api"
	"cube/client/network/edge/shortage"
	"cube/internal/lib/share"
)

const (
	// evictionSample is how many random flows are compared to find an idle one. Keeping all of them in order would
	// take a shared lock for every datagram.
	evictionSample = 32
	// A flow that has carried more than a query and its answer is a session. It may be idle sessionWeight times as
	// long as the others, and at least for minSessionIdle, so that a flood mostly evicts its own flows.
	sessionWeight  = 30
	minSessionIdle = time.Second
	// flowBytes is the memory that a flow holds. Flows are not charged to their sender's budget, because anybody can
	// forge the sender of a datagram.
	flowBytes = 8 << 10
)

// flowLimit returns the maximum number of UDP flows, which is a third of the machine's ephemeral ports. The limit
// applies separately to internal and exposed traffic. Every flow holds a port, and if a flood used them all up, no
// program on the machine could send a DNS query.
func flowLimit() int {
	first, last := 32768, 60999 // the kernel's default
	text, _ := os.ReadFile("/proc/sys/net/ipv4/ip_local_port_range")
	_, _ = fmt.Sscan(string(text), &first, &last)
	return (last - first + 1) / 3
}

// flowOwner is whose share a flow counts toward. Without a client, it stands for the whole namespace.
type flowOwner struct {
	namespace api.Root
	client    netip.Addr
}

func (o flowOwner) wholeNamespace() flowOwner { return flowOwner{namespace: o.namespace} }

// flowTable limits the number of flows. A client that has a quarter of them, or a namespace that has used up its share,
// gets a new flow in place of an idle one of its own. It is safe for concurrent use.
type flowTable struct {
	max     int
	config  Config
	logging rate.Sometimes

	mu      sync.Mutex // guards the fields below
	total   int
	byOwner map[flowOwner]map[*flow]bool // has each flow under its client, and under its namespace
}

func newFlowTable(n int, c Config) *flowTable {
	return &flowTable{max: n, config: c, logging: rate.Sometimes{Interval: time.Minute},
		byOwner: map[flowOwner]map[*flow]bool{}}
}

// add counts a flow until it is removed or evicted. The caller must end the flows that were evicted for it.
func (t *flowTable) add(f *flow) (evicted []*flow, err error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	// Shares shrink when other namespaces arrive. Two evictions for one flow bring a namespace down to its new share.
	for range 2 {
		owner, full := t.exhausted(f.owner)
		if !full {
			break
		}
		t.config.Table.Shortages.Record(shortage.Flows)
		t.logging.Do(func() {
			t.config.Logger.Warn("too many UDP flows, dropping idle ones", "client", f.owner.client,
				"service", f.target.service, "total", t.total)
		})
		if victim := t.idlest(owner); victim != nil {
			t.forget(victim)
			evicted = append(evicted, victim)
		} else if len(evicted) == 0 {
			return nil, errTooManyConnections
		}
	}
	t.total++
	for _, owner := range []flowOwner{f.owner, f.owner.wholeNamespace()} {
		if t.byOwner[owner] == nil {
			t.byOwner[owner] = map[*flow]bool{}
		}
		t.byOwner[owner][f] = true
	}
	return evicted, nil
}

// exhausted returns the client or its namespace, if that has no room for another flow.
func (t *flowTable) exhausted(client flowOwner) (_ flowOwner, full bool) {
	if len(t.byOwner[client]) >= t.max/4 {
		return client, true
	}
	namespace := client.wholeNamespace()
	fits := share.Hard(int64(t.max))
	held := int64(len(t.byOwner[namespace]))
	return namespace, !fits(held, int64(t.total), 1)
}

// idlest returns the flow to evict, or nil if all are in use.
func (t *flowTable) idlest(owner flowOwner) (victim *flow) {
	var longest time.Duration
	seen := 0
	for f := range t.byOwner[owner] {
		if idle, ok := f.idleness(); ok && idle >= longest {
			victim, longest = f, idle
		}
		seen++
		if seen == evictionSample {
			break
		}
	}
	return victim
}

// idleness returns the weighted time since the flow's last datagram, and whether the flow may be evicted.
func (f *flow) idleness() (_ time.Duration, evictable bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	idle := time.Since(f.usedAt)
	isSession := f.datagrams > 2
	if isSession {
		return idle / sessionWeight, idle >= minSessionIdle
	}
	return idle, f.datagrams > 0 // Otherwise, it still waits for an instance.
}

// remove does nothing if the flow has been evicted.
func (t *flowTable) remove(f *flow) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.byOwner[f.owner][f] {
		t.forget(f)
	}
}

func (t *flowTable) forget(f *flow) {
	t.total--
	for _, owner := range []flowOwner{f.owner, f.owner.wholeNamespace()} {
		delete(t.byOwner[owner], f)
		if len(t.byOwner[owner]) == 0 {
			delete(t.byOwner, owner)
		}
	}
}
