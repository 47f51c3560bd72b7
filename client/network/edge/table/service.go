package table

import (
	"net"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"cube/api"
	"cube/client/network/edge/shortage"
	"cube/internal/lib/signal"
	"cube/internal/model"
)

// Service represents a service that the node subscribes to, along with the local state of its instances.
type Service struct {
	spec     atomic.Pointer[model.Service]
	usedAt   atomic.Int64  // time of last use, in Unix nanoseconds
	active   atomic.Int64  // requests and connections in flight
	waiting  atomic.Int64  // calls to Pick that are waiting for an instance
	answered chan struct{} // closed when the first update arrives
	answer   func()
	changed  signal.Broadcast
	requests requestCounter

	shortages *shortage.Recorder // the table's

	mu       sync.Mutex            // guards backends and their mutable fields
	backends map[string][]*Backend // keyed by port label
}

func newService(name string, now time.Time) *Service {
	s := &Service{answered: make(chan struct{})}
	s.answer = sync.OnceFunc(func() { close(s.answered) })
	s.spec.Store(&model.Service{Name: name})
	s.usedAt.Store(now.UnixNano())
	return s
}

// Spec returns the latest service definition received from the servers. Callers must not modify it.
func (s *Service) Spec() *model.Service { return s.spec.Load() }

// update replaces the endpoints. Counters are preserved for existing backends.
func (s *Service) update(spec *model.Service, ipOptions func(api.ID) string, now time.Time) {
	type key struct {
		label string
		id    api.ID
		addr  netip.AddrPort
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	old := map[key]*Backend{}
	for label, backends := range s.backends {
		for _, b := range backends {
			old[key{label, b.ID, b.Addr}] = b
		}
	}
	if len(old) == 0 {
		now = time.Time{} // Skip the slow start, since there are no other instances to take the load.
	}
	s.backends = map[string][]*Backend{}
	hasOthers := slices.ContainsFunc(spec.Endpoints, func(e model.Endpoint) bool { return !e.State.Lost() })
	for _, e := range spec.Endpoints {
		address := addressOf(e)
		for i, port := range spec.Ports {
			if i >= len(e.Ports) || e.Ports[i] == 0 {
				continue
			}
			k := key{port.Label, e.ID, netip.AddrPortFrom(address, e.Ports[i])}
			b := old[k]
			delete(old, k)
			if b == nil {
				b = &Backend{ID: e.ID, Addr: k.addr, service: s, removed: newEvent(), unhealthy: newEvent(),
					removedOrLost: newEvent(), abandoned: newEvent(), label: port.Label, ipOptions: ipOptions}
			}
			b.update(e, port, now)
			if e.State.Lost() && hasOthers {
				b.usable = false
				b.unhealthy.fire() // UDP flows move to the others.
			}
			s.backends[port.Label] = append(s.backends[port.Label], b)
		}
	}
	for _, b := range old {
		b.remove()
	}
	s.spec.Store(spec)
	s.answer()
	s.changed.Notify()
}

// addressOf returns the address to dial for an endpoint. For a node on a loopback address, it prefers the node's alias
// if the alias exists on this machine. Connections to the loopback address go through docker-proxy, which accepts them
// even if the container is dead. A POST would then appear to have been sent and could not be retried.
func addressOf(e model.Endpoint) netip.Addr {
	if e.Alias.IsValid() {
		if c, err := net.ListenUDP("udp", &net.UDPAddr{IP: e.Alias.AsSlice()}); err == nil {
			_ = c.Close()
			return e.Alias
		}
	}
	return e.Address
}
