// Package edgedns keeps DNS names pointed at the edges that work. For the names that it doesn't manage, it tells the
// operator which record to change.
//
// The prober judges the edges. For each name, a publisher compares that with the zone, and carries out a plan.
package edgedns

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"net"
	"net/netip"
	"slices"
	"strings"
	"sync"

	"golang.org/x/sync/errgroup"

	"cube/agent/server/core/audit"
	"cube/agent/server/core/auditlog"
	"cube/agent/server/core/keyring"
	"cube/agent/server/core/loop"
	"cube/agent/server/core/replica"
	"cube/agent/server/network/dnszone"
	"cube/api"
	"cube/fsm"
	"cube/internal/protocol/address"
)

// Config holds what the loops need to reach the outside.
type Config struct {
	Resolvers []string // ip:port; nil uses the system's
	Dial      DialFunc
}

// DialFunc opens a TCP connection.
type DialFunc = func(ctx context.Context, address string) (net.Conn, error)

// Service implements api.EdgeDNS. It is safe for concurrent use.
type Service struct {
	replica *replica.Replica
	keyring *keyring.Service
	audit   *audit.Service
	dial    DialFunc
	loops   replica.LeaderLocal[*loop.Follower[*loops]]
}

// loops holds the leader's loops for one version of the settings.
type loops struct {
	names      []string // all edge names, sorted
	prober     *prober
	publishers map[string]*publisher
	advisor    *advisor
}

// New returns the service.
func New(r *replica.Replica, keyring *keyring.Service, audit *audit.Service, dial DialFunc) *Service {
	return &Service{replica: r, keyring: keyring, audit: audit, dial: dial}
}

// Lead watches the edges and their records.
func (s *Service) Lead(l *replica.Leadership) {
	follower := &loop.Follower[*loops]{Leadership: l.Context(), Machine: s.replica.Machine(),
		Part: func(settings *api.Settings) any { return [2]any{settings.ACME.DNS, settings.ACME.Resolvers} },
		Build: func(_ context.Context, snapshot *fsm.Snapshot) *loops {
			return s.newLoops(l, s.keyring.Settings(snapshot).ACME)
		},
		Work: func(ctx context.Context, all *loops) error { return all.run(ctx) }}
	s.loops.Set(l, follower)
	l.Go(follower.Run)
}

func (s *Service) newLoops(l *replica.Leadership, settings api.ACMESettings) *loops {
	state := s.replica.LoopState("dns")
	cfg := &Config{Resolvers: settings.ResolverAddresses(), Dial: s.dial}
	all := &loops{publishers: map[string]*publisher{},
		prober: &prober{State: state, probe: cfg.probe, self: address.Of(s.replica.Address())}}
	for _, provider := range settings.DNS {
		for _, name := range provider.EdgeNames {
			all.publishers[name] = &publisher{State: state, name: name, prober: all.prober,
				zone:   &providerZone{provider: dnszone.Provider(provider), resolvers: cfg.Resolvers, name: name},
				verify: func(ctx context.Context) error { return s.replica.VerifyLeadership(ctx, l) }}
		}
	}
	all.names = slices.Sorted(maps.Keys(all.publishers))
	all.advisor = &advisor{State: state, managed: all.names, probe: cfg.probe, lookup: cfg.lookup}
	return all
}

func (all *loops) run(ctx context.Context) error {
	g, ctx := errgroup.WithContext(ctx)
	for _, p := range all.publishers {
		g.Go(func() error { return p.run(ctx) })
	}
	if len(all.names) > 0 {
		g.Go(func() error { return all.prober.run(ctx) })
	}
	g.Go(func() error { return all.advisor.run(ctx) })
	g.Go(func() error { return forgetOtherNames(all.advisor.State, all.names) })
	return g.Wait()
}

// TrySettings implements settings.Subsystem. It covers the providers that only serve certificates too.
func (s *Service) TrySettings(ctx context.Context, old, next *api.Settings) error {
	for _, p := range next.ACME.DNS {
		sameAccess := func(o api.DNSProvider) bool {
			return o.Domain == p.Domain && o.Token == p.Token && o.Server == p.Server && o.Alias == p.Alias
		}
		if slices.ContainsFunc(old.ACME.DNS, sameAccess) {
			continue
		}
		provider := dnszone.Provider(p)
		if err := provider.Try(ctx, next.ACME.ResolverAddresses(), s.replica.Snapshot().Held()); err != nil {
			return fmt.Errorf("dns %q: %w", p.Domain, err)
		}
	}
	return nil
}

// forgetOtherNames keeps drains from waiting for names that are no longer configured. Their zones stay as they are.
func forgetOtherNames(state loop.State, names []string) error {
	for n := range state.Machine.Snapshot().Nodes() {
		for _, r := range n.EdgeRecords {
			if slices.Contains(names, r.Name) {
				continue
			}
			if err := state.Apply(&fsm.SetEdgeRecords{Node: n.ID, Name: r.Name}); err != nil {
				return err
			}
		}
	}
	return nil
}

// AdoptEdgeName implements api.EdgeDNS.
func (s *Service) AdoptEdgeName(ctx context.Context, n api.EdgeName, w api.WriteMeta) (*api.EdgeName, error) {
	l, err := s.replica.CurrentLeadership()
	if err != nil {
		return nil, err
	}
	if err := s.replica.CheckWrite(w); err != nil {
		return nil, err
	}
	n.Name = strings.ToLower(strings.TrimSuffix(n.Name, "."))
	if err := s.replica.Snapshot().CheckNotHeld(); err != nil {
		return nil, err
	}
	all := s.loops.Get(l).Current()
	p := all.publishers[n.Name]
	if p == nil {
		return nil, api.Errorf(api.CodeNotFound, "the name is not among the edge_names in the cluster's settings (%s)",
			cmp.Or(strings.Join(all.names, ", "), "there are none"))
	}
	w = auditlog.About(w, n.Name, "")
	if err := s.audit.RecordChange(ctx, w.Audit); err != nil {
		return nil, err
	}
	bound, cancel := l.Bind(ctx)
	defer cancel()
	if err := p.adopt(bound); err != nil {
		s.audit.RecordFailure(ctx, w.Audit, err)
		return nil, cmp.Or[error](context.Cause(bound), api.Errorf(api.CodeConflict, "%v", err))
	}
	return &n, nil
}

// AddProblems implements status.Reporter. The problems are hidden unless the caller can read all namespaces.
func (s *Service) AddProblems(ctx context.Context, list []api.Problem) []api.Problem {
	l := s.replica.Leadership()
	if l == nil || !api.PermissionsFrom(ctx).SeesAll() {
		return list
	}
	all := s.loops.Get(l).Current()
	list = slices.Concat(list, all.prober.problems.get(), all.advisor.problems.get())
	for _, name := range all.names {
		list = append(list, all.publishers[name].problems.get()...)
	}
	return list
}

// ManagesVisitors implements status.Config.ManagesVisitors. Only the leader knows.
func (s *Service) ManagesVisitors(n *api.Node) bool {
	l := s.replica.Leadership()
	if l == nil {
		return false
	}
	byHand := s.loops.Get(l).Current().advisor.byHand.get()
	return byHand != nil && !slices.ContainsFunc(n.PublicAddresses(), func(a netip.Addr) bool { return byHand[a] })
}

// latest holds a loop's last result for other goroutines, which must not modify it.
type latest[T any] struct {
	mu    sync.Mutex
	value T
}

func (l *latest[T]) set(value T) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.value = value
}

func (l *latest[T]) get() T {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.value
}
