package edgedns

import (
	"context"
	"net/netip"
	"slices"
	"time"

	"cube/agent/server/network/dnszone"
	"cube/api"
	"cube/fsm"
)

// expiryMargin allows for name servers that the leader can't see, and for requests that are under way.
const expiryMargin = 10 * time.Second

// track copies what is known about the zone to the nodes' rows, where drains, events and 'cube route' find it. A
// deleted record stays there until no cache has it. A new leader starts that wait over, so no time is stored.
func (p *publisher) track(ctx context.Context, adding []netip.Addr) error {
	if p.published == nil {
		return nil
	}
	all := p.prober.edges()
	ours := !p.needsAdoption()
	for n := range p.Machine.Snapshot().Nodes() {
		if n.Edge == nil && len(n.EdgeRecords) == 0 {
			continue
		}
		old := slices.DeleteFunc(slices.Clone(n.EdgeRecords), func(r api.EdgeRecord) bool { return r.Name != p.name })
		candidates := map[netip.Addr]api.EdgeRecord{}
		for a, e := range all {
			if e.node.ID == n.ID {
				candidates[a] = api.EdgeRecord{Name: p.name, Address: a}
			}
		}
		for _, r := range old {
			candidates[r.Address] = r
		}
		var next []api.EdgeRecord
		for _, a := range sorted(candidates) {
			onOtherNode := all[a] != nil && all[a].node.ID != n.ID
			if !ours || onOtherNode {
				continue
			}
			if r := p.advance(ctx, candidates[a], slices.Contains(adding, a)); r.State != "" {
				r.Sole = all.noneCanReplace(n, a)
				next = append(next, r)
			}
		}
		if !slices.Equal(old, next) {
			if err := p.Apply(&fsm.SetEdgeRecords{Node: n.ID, Name: p.name, Records: next}); err != nil {
				return err
			}
		}
	}
	return nil
}

func (all edges) noneCanReplace(n *api.Node, a netip.Addr) bool {
	return !all.any(func(e *edge) bool { return e.node.ID != n.ID && canReplace(e.target.Addr(), a) })
}

// advance returns a record's next state, which is empty if no client knows the record.
func (p *publisher) advance(ctx context.Context, r api.EdgeRecord, adding bool) api.EdgeRecord {
	a := r.Address
	if p.cachedUntil[a].IsZero() {
		p.cachedUntil[a] = p.Now().Add(r.TTL)
	}
	ttl, published := p.published[a]
	switch {
	case published:
		r.State = api.EdgeRecordPublished
	case adding, r.State == api.EdgeRecordAdding && p.err != nil: // A write that has failed may have taken effect.
		r.State = api.EdgeRecordAdding
	case r.State == "":
		return r
	case r.State != api.EdgeRecordExpiring, p.zone.serves(ctx, dnszone.AddressRecord(p.name, a, 0)):
		r.State = api.EdgeRecordExpiring
	case p.Now().Before(p.cachedUntil[a].Add(expiryMargin)):
		return r
	default:
		return api.EdgeRecord{}
	}
	// A client may have just cached the record. If an earlier answer had a longer TTL, its expiry may still be the
	// later one.
	ttl = max(ttl, recordTTL)
	if until := p.Now().Add(ttl); !until.Before(p.cachedUntil[a]) || r.TTL == 0 {
		p.cachedUntil[a], r.TTL = until, ttl
	}
	return r
}
