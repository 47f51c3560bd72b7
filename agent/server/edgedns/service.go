// Package edgedns keeps DNS names pointed at the edges that work. For the names that it doesn't manage, it tells the
// operator which record to change.
//
// The prober judges the edges. For each name, a publisher compares that with the zone, and carries out a plan.
package edgedns

import (
	"cmp"
	"context"
	"net"
	"slices"
	"strings"
	"sync"

	"cube/agent/server/audit"
	"cube/agent/server/auditlog"
	"cube/agent/server/dnszone"
	"cube/agent/server/loop"
	"cube/agent/server/replica"
	"cube/api"
	"cube/fsm"
	"cube/internal/lib/address"
)

// Config configures a Service.
type Config struct {
	Providers []dnszone.Provider
	Resolvers []string // ip:port; nil uses the system's
	Dial      func(ctx context.Context, address string) (net.Conn, error)
}

// Service implements api.EdgeDNS. It is safe for concurrent use.
type Service struct {
	replica *replica.Replica
	audit   *audit.Service
	cfg     Config
	names   []string // all edge names, sorted
	loops   replica.LeaderLocal[*loops]
}

type loops struct {
	prober     *prober
	publishers map[string]*publisher
	advisor    *advisor
}

// New returns the service.
func New(r *replica.Replica, audit *audit.Service, cfg Config) *Service {
	s := &Service{replica: r, audit: audit, cfg: cfg}
	for _, p := range cfg.Providers {
		s.names = append(s.names, p.EdgeNames...)
	}
	slices.Sort(s.names)
	return s
}

// Lead watches the edges and their records.
func (s *Service) Lead(l *replica.Leadership) {
	state := s.replica.LoopState("dns")
	all := &loops{
		prober:     &prober{State: state, probe: s.cfg.probe, self: address.Of(s.replica.Address())},
		publishers: map[string]*publisher{},
		advisor:    &advisor{State: state, managed: s.names, probe: s.cfg.probe, lookup: s.cfg.lookup},
	}
	s.loops.Set(l, all)
	for _, provider := range s.cfg.Providers {
		for _, name := range provider.EdgeNames {
			all.publishers[name] = &publisher{State: state, name: name, prober: all.prober,
				zone:   &providerZone{provider: provider, resolvers: s.cfg.Resolvers, name: name},
				verify: func(ctx context.Context) error { return s.replica.VerifyLeadership(ctx, l) }}
			l.Go(all.publishers[name].run)
		}
	}
	if len(s.names) > 0 {
		l.Go(all.prober.run)
	}
	l.Go(all.advisor.run)
	l.Go(func(context.Context) error { return forgetOtherNames(state, s.names) })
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
	p := s.loops.Get(l).publishers[n.Name]
	if p == nil {
		return nil, api.Errorf(api.CodeNotFound, "the name is not among the edge_names in the leader's configuration (%s)",
			cmp.Or(strings.Join(s.names, ", "), "there are none"))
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

// AddStatus implements status.Reporter. The problems are hidden unless the caller can read all namespaces.
func (s *Service) AddStatus(ctx context.Context, out *api.ClusterStatus) {
	l := s.replica.Leadership()
	if l == nil || !api.PermissionsFrom(ctx).SeesAll() {
		return
	}
	all := s.loops.Get(l)
	out.Problems = slices.Concat(out.Problems, all.prober.problems.get(), all.advisor.problems.get())
	for _, name := range s.names {
		out.Problems = append(out.Problems, all.publishers[name].problems.get()...)
	}
}

// AddSettings implements status.Configured.
func (s *Service) AddSettings(settings map[string]string, _ func(string) string) {
	settings["edge_names"] = strings.Join(s.names, ", ")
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
