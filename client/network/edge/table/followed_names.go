package table

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
	"time"

	"cube/api"
	"cube/internal/model"
	"cube/internal/protocol/rpc"
)

// How long the table stays subscribed to a name after the name's last use. After that, the next lookup has to query a
// server.
const (
	followFor        = 48 * time.Hour // even a nightly call survives an outage of the servers
	followMissingFor = 10 * time.Minute
)

var (
	// ErrNotFound is returned if there is no service with the given name.
	ErrNotFound = errors.New("no such service")
	// ErrOverloaded means that there are too many subscribed names or waiting requests. The caller can retry later.
	ErrOverloaded = errors.New("too many pending requests")
)

// Lookup returns the service with the given name (see model.Service.Name). If the name is new, Lookup subscribes to it
// and blocks until a server responds or ctx is done. Call Lookup for every request to keep the subscription alive.
func (t *Table) Lookup(ctx context.Context, name string) (*Service, error) {
	now := time.Now()
	s := t.find(name, now)
	if s == nil {
		s = t.follow(name, now)
		if s == nil {
			return nil, ErrOverloaded
		}
	}
	if s.Spec().Version == 0 {
		select {
		case <-s.answered:
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
	spec := s.Spec()
	switch {
	case spec.Version == 0: // evicted before a server answered
		return nil, ErrOverloaded
	case spec.Missing:
		return nil, ErrNotFound
	}
	return s, nil
}

// Known reports whether Lookup can answer without querying a server.
func (t *Table) Known(name string) bool {
	s := t.find(name, time.Now())
	return s != nil && s.Spec().Version != 0
}

func (t *Table) find(name string, now time.Time) *Service {
	t.mu.RLock()
	defer t.mu.RUnlock()
	s := t.services[name]
	if s != nil {
		s.usedAt.Store(now.UnixNano())
	}
	return s
}

// follow adds a name to the subscription. It returns nil if the subscription is full and no service can be evicted
// because they all have open connections.
func (t *Table) follow(name string, now time.Time) *Service {
	t.mu.Lock()
	defer t.mu.Unlock()
	full := len(t.services)-len(t.routed) >= rpc.MaxFollowedNames
	if t.services[name] == nil && full {
		if !t.evict() {
			return nil
		}
	}
	defer t.requested.Notify()
	return t.ensure(name, now)
}

// evict drops the least recently used name of the namespace that has the most. Names that don't resolve are evicted
// first, so that a container that looks up random names can't evict valid ones.
func (t *Table) evict() bool {
	counts := map[api.Root]int{}
	for name, s := range t.services {
		if !t.routed[name] && s.resolves() {
			counts[s.namespace()]++
		}
	}
	rank := func(s *Service) int {
		if !s.resolves() {
			return 0
		}
		return 1 + len(t.services) - counts[s.namespace()]
	}
	evictsBefore := func(a, b *Service) bool {
		if rank(a) != rank(b) {
			return rank(a) < rank(b)
		}
		return a.usedAt.Load() < b.usedAt.Load()
	}
	var victim *Service
	for name, s := range t.services {
		if t.routed[name] || s.active.Load() > 0 {
			continue
		}
		if victim == nil || evictsBefore(s, victim) {
			victim = s
		}
	}
	if victim != nil {
		t.drop(victim)
	}
	return victim != nil
}

// resolves reports whether a server has answered that the service exists.
func (s *Service) resolves() bool {
	spec := s.Spec()
	return spec.Version != 0 && !spec.Missing
}

func (s *Service) namespace() api.Root {
	spec := s.Spec()
	if spec.Job != "" {
		return api.RootNamespaceOf(spec.Job) // The name may be an address.
	}
	return api.ServiceNamespace(spec.Name)
}

func firstLabel(name string) string {
	label, _, _ := strings.Cut(name, ".")
	return label
}

func (t *Table) dropUnused(now time.Time) {
	// A resolver in job web only tries "db" once it hears that "db.web" doesn't exist, so that answer is needed too.
	resolving := map[string]bool{}
	for name, s := range t.services {
		if s.resolves() {
			resolving[firstLabel(name)] = true
		}
	}
	for name, s := range t.services {
		keep := followMissingFor
		if resolving[firstLabel(name)] {
			keep = followFor
		}
		// Connections go to an address, and count as a use of all the names that have it.
		carrier := cmp.Or(t.byAddress[s.Spec().Address], s)
		hasConnections := s.active.Load() > 0 || carrier.active.Load() > 0
		if t.routed[name] || hasConnections {
			s.usedAt.Store(now.UnixNano())
		} else if now.UnixNano()-max(s.usedAt.Load(), carrier.usedAt.Load()) > int64(keep) {
			t.drop(s)
		}
	}
	// A service whose route was deleted now counts toward the limit.
	for len(t.services)-len(t.routed) > rpc.MaxFollowedNames {
		if !t.evict() {
			break
		}
	}
}

func (t *Table) drop(s *Service) {
	name := s.Spec().Name
	delete(t.services, name)
	s.update(&model.Service{Name: name, Missing: true}, nil, time.Time{})
}

// Subscription returns the routing data to request from the servers, with sorted names. The channel is closed when
// Lookup adds a name.
func (t *Table) Subscription() (*rpc.Subscription, <-chan struct{}) {
	t.mu.RLock()
	defer t.mu.RUnlock()
	sub := &rpc.Subscription{Epoch: t.epoch, Index: t.index, Edge: t.edge, Ingress: t.ingress.Version,
		Certificates: t.certificates.Version}
	for _, name := range slices.Sorted(maps.Keys(t.services)) {
		sub.Names = append(sub.Names, rpc.FollowedName{Name: name, Version: t.services[name].Spec().Version})
	}
	return sub, t.requested.Wait()
}
