// Package table is a node's routing table. It holds the services that the node subscribes to and chooses an instance
// for each request or connection. All types are safe for concurrent use.
package table

import (
	"maps"
	"net/netip"
	"slices"
	"sync"
	"time"

	"cube/api"
	"cube/client/network/edge/outcome"
	"cube/client/network/edge/shortage"
	"cube/internal/lib/signal"
	"cube/internal/model"
	"cube/internal/protocol/rpc"
)

// Table holds the latest routing data from the servers. The data never expires while the servers are unreachable.
type Table struct {
	// IPOptions returns the IPv4 options that name an instance. They go into the first packet of a connection, and into
	// each datagram. The field is optional, and must be set before the first update.
	IPOptions func(api.ID) string
	// Outcomes records what the visitors of the ingress get.
	Outcomes outcome.Recorder
	// Shortages records what the proxies have run out of.
	Shortages shortage.Recorder

	edge      bool
	updated   signal.Broadcast
	requested signal.Broadcast
	limits    *lookupLimits

	mu           sync.RWMutex // guards the fields below
	epoch        uint32
	index        uint64
	services     map[string]*Service
	byAddress    map[netip.Addr]*Service // one of the services that have each address
	routed       map[string]bool         // the services that the ingress refers to
	ingress      *model.Ingress
	certificates *rpc.CertificateSet
}

// New returns an empty table. On edge nodes, the table also subscribes to the ingress and the certificates.
func New(edge bool) *Table {
	return &Table{edge: edge, services: map[string]*Service{}, ingress: &model.Ingress{},
		certificates: &rpc.CertificateSet{}, byAddress: map[netip.Addr]*Service{}, limits: newLookupLimits()}
}

// Apply merges an update into the table, and unsubscribes from unused names.
func (t *Table) Apply(u *rpc.RoutingUpdate) {
	now := time.Now()
	t.mu.Lock()
	defer t.mu.Unlock()
	t.epoch = u.Epoch
	t.index = u.Index
	for _, spec := range u.Services {
		t.ensure(spec.Name, now).update(spec, t.IPOptions, now)
	}
	if t.edge && u.Ingress != nil {
		t.setIngress(u.Ingress, now)
	}
	if t.edge && u.Certificates != nil {
		t.certificates = u.Certificates
	}
	t.dropUnused(now)
	t.indexAddresses()
	t.updated.Notify()
}

func (t *Table) setIngress(ingress *model.Ingress, now time.Time) {
	t.ingress = ingress
	t.Outcomes.SetIngress(ingress)
	t.routed = map[string]bool{}
	for _, r := range ingress.Routes {
		for _, name := range r.Services() {
			t.routed[name] = true
		}
	}
	for _, p := range ingress.Ports {
		t.routed[p.Service] = true
	}
	for name := range t.routed {
		t.ensure(name, now)
	}
}

func (t *Table) ensure(name string, now time.Time) *Service {
	s := t.services[name]
	if s == nil {
		s = newService(name, now)
		s.shortages = &t.Shortages
		t.services[name] = s
	}
	return s
}

// Updated returns a channel that is closed by the next Apply. To avoid missing a change, call Updated before reading
// the table.
func (t *Table) Updated() <-chan struct{} { return t.updated.Wait() }

// Ingress returns the current ingress. It is never nil, and the pointer changes whenever the content does.
func (t *Table) Ingress() *model.Ingress {
	t.mu.RLock()
	defer t.mu.RUnlock()
	return t.ingress
}

// Certificates returns the current certificates, with the same guarantees as Ingress.
func (t *Table) Certificates() *rpc.CertificateSet {
	t.mu.RLock()
	defer t.mu.RUnlock()
	return t.certificates
}

// Contents returns an update that restores the whole table, including its private keys.
func (t *Table) Contents() *rpc.RoutingUpdate {
	t.mu.RLock()
	defer t.mu.RUnlock()
	u := &rpc.RoutingUpdate{Epoch: t.epoch, Index: t.index, Ingress: t.ingress, Certificates: t.certificates}
	for _, name := range slices.Sorted(maps.Keys(t.services)) {
		if spec := t.services[name].Spec(); spec.Version != 0 {
			u.Services = append(u.Services, spec)
		}
	}
	return u
}
