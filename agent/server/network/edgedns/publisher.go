package edgedns

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"time"

	"cube/agent/server/core/loop"
	"cube/agent/server/network/dnszone"
	"cube/api"
	"cube/api/wording"
	"cube/fsm"
	"cube/internal/lib/signal"
)

const (
	// These keep far below Cloudflare's limit of four requests a second.
	readInterval  = time.Minute // while there is nothing to change
	retryInterval = 10 * time.Second

	// The marker has a name of its own, because it would change the TTL of other TXT records.
	markerLabel  = "_cube."
	markerPrefix = "cube-cluster="
)

// publisher keeps one name pointed at the working edges.
type publisher struct {
	loop.State
	name     string
	prober   *prober
	verify   func(context.Context) error // confirms the leadership
	problems latest[[]api.Problem]

	mu          sync.Mutex // guards the rest, and is held during requests to the provider
	zone        zone
	published   map[netip.Addr]time.Duration // the addresses and TTLs that were last seen; nil before the first read
	markers     []dnszone.Record
	err         error // of the last attempt
	nextRead    time.Time
	cachedUntil map[netip.Addr]time.Time // see track
}

func (p *publisher) run(ctx context.Context) error {
	p.cachedUntil = map[netip.Addr]time.Time{}
	for ctx.Err() == nil {
		probed := p.prober.probed.Wait()
		if p.prober.last.get() != nil {
			if err := p.pass(ctx); err != nil {
				return err
			}
		}
		signal.Wait(ctx, probed, time.Time{})
	}
	return nil
}

// pass only returns an error if it can't write to the state.
func (p *publisher) pass(ctx context.Context) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.updateDue() {
		err := p.update(ctx)
		if ctx.Err() != nil {
			return nil
		}
		if err != nil && p.err == nil {
			p.Logger.Warn("failed to update DNS records", "name", p.name, "error", err)
		}
		p.err = err
		p.nextRead = p.Now().Add(readInterval)
		if err != nil {
			p.nextRead = p.Now().Add(retryInterval)
		}
	}
	p.problems.set(p.findProblems())
	return p.track(ctx, nil)
}

// update reads the zone and makes the changes that are due.
func (p *publisher) update(ctx context.Context) error {
	if err := p.read(ctx); err != nil || p.obstacle() != nil {
		return err
	}
	// Record the new addresses in the state before adding them, so that a later drain waits for their records. If a
	// drain has begun in the meantime, the plan changes, and this pass adds nothing.
	announced := p.plan().add
	if err := p.track(ctx, announced); err != nil {
		return err
	}
	plan := p.plan()
	if !slices.Equal(plan.add, announced) {
		return nil
	}
	added := slices.Concat(plan.add, plan.shorten)
	records := p.addressRecords(added)
	if len(p.markers) == 0 && len(p.published)+len(added) > 0 {
		records = append(records, p.marker())
	}
	if err := p.write(ctx, "set", p.zone.add, records); err != nil {
		return err
	}
	plan = p.plan()
	if len(plan.add) > 0 { // Only delete once the replacements are there.
		return nil
	}
	return p.write(ctx, "deleted", p.zone.delete, p.addressRecords(plan.remove))
}

func (p *publisher) read(ctx context.Context) error {
	if err := p.zone.open(ctx); err != nil {
		return err
	}
	records, err := p.zone.records(ctx, p.name)
	if err != nil {
		return err
	}
	published := map[netip.Addr]time.Duration{}
	for _, r := range records {
		if r.Type == "CNAME" {
			return errors.New("the name has a CNAME record. Delete that, or take the name out of edge_names")
		}
		if a := r.Address(); a.IsValid() {
			published[a] = r.TTL
		}
	}
	texts, err := p.zone.records(ctx, markerLabel+p.name)
	if err != nil {
		return err
	}
	p.published = published
	p.markers = slices.DeleteFunc(texts, func(r dnszone.Record) bool {
		return !strings.HasPrefix(r.Value, markerPrefix)
	})
	return nil
}

// write makes a change and reads the result.
func (p *publisher) write(ctx context.Context, verb string, change func(context.Context, ...dnszone.Record) error,
	records []dnszone.Record) error {
	if len(records) == 0 {
		return nil
	}
	if err := p.verify(ctx); err != nil {
		return err
	}
	if err := change(ctx, records...); err != nil {
		return err
	}
	published, markers := p.published, p.markers
	if err := p.read(ctx); err != nil {
		return err
	}
	if maps.Equal(published, p.published) && slices.Equal(markers, p.markers) {
		return errors.New("the provider has accepted a change, but doesn't show it")
	}
	for _, r := range records {
		p.Logger.Info(verb+" a DNS record", "name", r.Name, "type", r.Type, "value", r.Value)
	}
	return nil
}

func (p *publisher) addressRecords(addresses []netip.Addr) (records []dnszone.Record) {
	for _, a := range addresses {
		records = append(records, dnszone.AddressRecord(p.name, a, recordTTL))
	}
	return records
}

// plan returns what to change, according to the latest probes and the last read.
func (p *publisher) plan() plan {
	if p.obstacle() != nil {
		return plan{}
	}
	return makePlan(p.prober.edges(), p.published)
}

// marker returns the record that marks the name as this cluster's. A restored copy has the same ID as its original.
func (p *publisher) marker() dnszone.Record {
	snapshot := p.Machine.Snapshot()
	value := markerPrefix + snapshot.ClusterID()
	if ancestry := snapshot.Ancestry(); len(ancestry) > 0 {
		value += fmt.Sprint("-", ancestry[len(ancestry)-1].UnixNano())
	}
	return dnszone.Record{Name: markerLabel + p.name, Type: "TXT", Value: value, TTL: recordTTL}
}

func (p *publisher) otherMarkers() []dnszone.Record {
	return slices.DeleteFunc(slices.Clone(p.markers), func(r dnszone.Record) bool {
		return r.Value == p.marker().Value
	})
}

func (p *publisher) restored() bool { return len(p.Machine.Snapshot().Ancestry()) > 0 }

// updateDue reports whether it is time to read the zone again, or the zone needs a change. After an error, changes wait
// for the next read.
func (p *publisher) updateDue() bool {
	if !p.Now().Before(p.nextRead) {
		return true
	}
	if p.err != nil {
		return false
	}
	unmarked := len(p.markers) == 0 && len(p.published) > 0 && p.obstacle() == nil
	return unmarked || !p.plan().empty()
}

// needsAdoption reports whether another cluster may serve the name. If this cluster was restored, the original may
// serve the name without a marker.
func (p *publisher) needsAdoption() bool {
	if len(p.otherMarkers()) > 0 {
		return true
	}
	return len(p.markers) == 0 && p.restored()
}

// adopt replaces the markers of other clusters.
func (p *publisher) adopt(ctx context.Context) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.nextRead = time.Time{}
	if err := p.read(ctx); err != nil {
		return err
	}
	others := p.otherMarkers()
	if len(others) == len(p.markers) {
		if err := p.write(ctx, "set", p.zone.add, []dnszone.Record{p.marker()}); err != nil {
			return err
		}
	}
	return p.write(ctx, "deleted", p.zone.delete, others)
}

// obstacle says why the name must be left alone, or returns nil.
func (p *publisher) obstacle() *api.Problem {
	if p.needsAdoption() {
		return new(wording.UnadoptedNameProblem(p.name, p.restored()))
	}
	known := knownAddresses(p.Machine.Snapshot())
	for _, a := range sorted(p.published) {
		if known[a] == nil {
			return new(wording.ForeignAddressProblem(p.name, a))
		}
	}
	return nil
}

// knownAddresses returns the public addresses of current and former edges.
func knownAddresses(snapshot *fsm.Snapshot) map[netip.Addr]*api.MemberKey {
	known := map[netip.Addr]*api.MemberKey{}
	for m := range snapshot.MemberKeys() {
		for _, a := range slices.Concat(m.EdgeAddresses.Current, m.EdgeAddresses.Former) {
			known[a] = m
		}
	}
	return known
}

func (p *publisher) findProblems() (problems []api.Problem) {
	obstacle := p.obstacle()
	switch {
	case p.err != nil:
		return []api.Problem{wording.DNSProviderProblem(p.name, p.err)}
	case obstacle != nil:
		return []api.Problem{*obstacle}
	case len(p.published) == 0:
		return []api.Problem{wording.EmptyNameProblem(p.name)}
	}
	all := p.prober.edges()
	for _, a := range makePlan(all, p.published).kept {
		if e := all[a]; e != nil {
			problems = append(problems,
				wording.KeptRecordProblem(p.name, e.node.ID, e.node.Name, a, !e.shouldLeaveDNS()))
		} else if m := knownAddresses(p.Machine.Snapshot())[a]; m != nil {
			problems = append(problems, wording.KeptRecordProblem(p.name, m.ID, m.Name, a, false))
		}
	}
	return problems
}
