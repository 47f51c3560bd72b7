package edgedns

import (
	"context"
	"maps"
	"net/netip"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"cube/agent/server/core/loop"
	"cube/agent/server/network/dnszone"
	"cube/api"
	"cube/api/wording"
	"cube/fsm"
	"cube/internal/protocol/address"
)

const (
	adviceInterval = 30 * time.Second
	// quietInterval applies while no record needs a change. The addresses of removed edges are watched forever.
	quietInterval   = 15 * time.Minute
	parallelLookups = 8

	stateDown, stateDrained, stateFormer = "down", "drained", "no longer an edge"
)

// advisor finds the records of the routes' hosts that point to an edge that is out of service. While there is no such
// edge, it only looks them up if Cube manages a name, to see whether the hosts really follow that.
type advisor struct {
	loop.State
	managed  []string // names that have a publisher
	probe    func(context.Context, netip.AddrPort) error
	lookup   func(ctx context.Context, host string) ([]dnszone.Record, error)
	problems latest[[]api.Problem]
	byHand   latest[map[netip.Addr]bool] // the addresses in records that Cube doesn't manage; nil if unknown

	records map[string][]dnszone.Record // each host's last answer
}

// suspect is an edge that shouldn't get visitors.
type suspect struct {
	id, node, state string
	port            uint16
}

func (c *Config) lookup(ctx context.Context, host string) ([]dnszone.Record, error) {
	if _, err := netip.ParseAddr(host); err == nil {
		return nil, nil
	}
	reserved := dnszone.InDomain(host, "localhost", "test", "invalid", "example", "example.com", "example.net",
		"example.org")
	if reserved && len(c.Resolvers) == 0 {
		return nil, nil
	}
	return dnszone.Lookup(ctx, c.Resolvers, host)
}

func (a *advisor) run(ctx context.Context) error {
	var last map[netip.Addr]suspect
	var lastHosts []string
	var due time.Time
	return loop.Run(ctx, a.Now, func(now time.Time) (loop.Wakeup, error) {
		changes := [4]<-chan struct{}{a.Watch(fsm.TableNodes), a.Watch(fsm.TableTrust), a.Watch(fsm.TableRoutes)}
		snapshot := a.Machine.Snapshot()
		suspects := suspectsOf(snapshot)
		var hosts []string
		if len(suspects)+len(a.managed) > 0 {
			hosts = hostsOf(snapshot)
		}
		switch {
		case len(suspects)+len(a.managed) == 0:
			a.problems.set(nil)
			a.records = nil
			due = time.Time{}
		case !maps.Equal(suspects, last) || !slices.Equal(hosts, lastHosts) || !now.Before(due):
			answered := a.lookUp(ctx, hosts)
			a.byHand.set(a.unmanagedAddresses(answered))
			stale := a.staleRecords(suspects)
			a.problems.set(a.advise(ctx, stale, suspects))
			due = a.Now().Add(adviceInterval)
			if answered && len(stale) == 0 {
				due = a.Now().Add(quietInterval)
			}
		}
		last, lastHosts = suspects, hosts
		return loop.Wakeup{Changes: changes, At: due, Pause: time.Second}, nil
	})
}

// suspectsOf returns the edges that are out of service, by address. If no edge is in service, it returns none, because
// no change to DNS would help.
func suspectsOf(snapshot *fsm.Snapshot) map[netip.Addr]suspect {
	suspects := map[netip.Addr]suspect{}
	for a, m := range knownAddresses(snapshot) {
		suspects[a] = suspect{m.ID, m.Name, stateFormer, defaultPort}
	}
	var inService []netip.Addr
	for n := range snapshot.Nodes() {
		if !n.PublicEdge() || !snapshot.EdgeAllowed(n.ID) {
			continue
		}
		accepted := snapshot.MemberKey(n.ID).EdgeAddresses.Current
		for _, a := range slices.Concat(accepted, n.PublicAddresses(), []netip.Addr{address.Of(n.Address)}) {
			switch {
			case n.Status == api.NodeDown:
				suspects[a] = suspect{n.ID, n.Name, stateDown, uint16(n.Edge.HTTPPort)}
			case n.Drain != nil:
				suspects[a] = suspect{n.ID, n.Name, stateDrained, uint16(n.Edge.HTTPPort)}
			default:
				inService = append(inService, a)
			}
		}
	}
	maps.DeleteFunc(suspects, func(a netip.Addr, _ suspect) bool {
		return !a.IsValid() || len(inService) == 0 || slices.Contains(inService, a)
	})
	return suspects
}

func hostsOf(snapshot *fsm.Snapshot) []string {
	hosts := map[string]bool{snapshot.UIHost().Host: true}
	for j := range snapshot.RoutedJobs() {
		for _, c := range j.RouteClaims() {
			hosts[c.Host] = true
		}
	}
	delete(hosts, "")
	delete(hosts, api.PublicIPHost)
	return slices.Sorted(maps.Keys(hosts))
}

// lookUp renews a.records, and reports whether all lookups have succeeded.
func (a *advisor) lookUp(ctx context.Context, hosts []string) bool {
	answers := make([][]dnszone.Record, len(hosts))
	var lookups errgroup.Group
	lookups.SetLimit(parallelLookups)
	for i, host := range hosts {
		lookups.Go(func() (err error) {
			answers[i], err = a.lookup(ctx, host)
			if err != nil {
				answers[i] = a.records[host]
			}
			return err
		})
	}
	err := lookups.Wait()
	a.records = map[string][]dnszone.Record{}
	for i, host := range hosts {
		a.records[host] = answers[i]
	}
	return err == nil
}

func (a *advisor) unmanagedAddresses(answered bool) map[netip.Addr]bool {
	if !answered {
		return nil
	}
	found := map[netip.Addr]bool{}
	for _, records := range a.records {
		for _, r := range records {
			if r.Address().IsValid() && !slices.Contains(a.managed, r.Name) {
				found[r.Address()] = true
			}
		}
	}
	return found
}

// staleRecords returns each record once, even if many hosts lead to it.
func (a *advisor) staleRecords(suspects map[netip.Addr]suspect) (stale []dnszone.Record) {
	for _, host := range slices.Sorted(maps.Keys(a.records)) {
		for _, r := range a.records[host] {
			r.TTL = 0
			if _, ok := suspects[r.Address()]; !ok {
				continue
			}
			if !slices.Contains(a.managed, r.Name) && !slices.Contains(stale, r) {
				stale = append(stale, r)
			}
		}
	}
	return stale
}

// advise leaves out the edges that still serve without their agents, and addresses that a load balancer has now.
func (a *advisor) advise(ctx context.Context, stale []dnszone.Record,
	suspects map[netip.Addr]suspect) (problems []api.Problem) {
	serves := map[netip.Addr]bool{}
	for _, r := range stale {
		ip := r.Address()
		s := suspects[ip]
		if _, probed := serves[ip]; !probed && s.state != stateDrained {
			serves[ip] = a.probe(ctx, netip.AddrPortFrom(ip, s.port)) == nil
		}
		if !serves[ip] {
			problems = append(problems, wording.StaleRecordProblem(r.Name, r.Type, ip, s.id, s.node, s.state))
		}
	}
	return problems
}
