package table

import (
	"math/rand/v2"
	"slices"
	"time"

	"cube/internal/model"
)

// bestRanked appends the backends with the lowest penalty to the given slice. In a large service, the scan stops as
// soon as it has filled the slice with penalty-free backends. The scan starts at a random position to avoid favoring
// the first backends. Distances up to reach carry no penalty.
func bestRanked(best, all []*Backend, r *Request, wantCanary bool, reach model.Distance, now time.Time) []*Backend {
	lowest, start := 0, rand.IntN(max(1, len(all)))
	for i := range all {
		b := all[(start+i)%len(all)]
		if !b.usable {
			continue
		}
		lostAndUnwanted := b.state.Lost() && !r.Lost
		if lostAndUnwanted || slices.Contains(r.Tried, b) {
			continue
		}
		p := b.penalty(r, wantCanary, reach, now)
		switch {
		case b.ID == r.Sticky && p < penaltyDisconnected:
			return append(best[:0], b)
		case len(best) == 0 || p < lowest:
			lowest = p
			best = append(best[:0], b)
		case p == lowest && len(best) < cap(best):
			best = append(best, b)
		case lowest == 0 && r.Sticky == 0 && len(best) == cap(best):
			return best
		}
	}
	return best
}

// Each penalty outweighs all of the preceding penalties combined. An ejected backend is only penalized, not excluded,
// so ejections never leave a service without backends.
const (
	penaltyOtherNode = 1 << iota
	penaltyOtherDatacenter
	penaltyOtherVersion
	penaltyDisconnected
	penaltyEjected
	penaltyUnready
	penaltyUnhealthy
)

func (b *Backend) penalty(r *Request, wantCanary bool, reach model.Distance, now time.Time) (p int) {
	if b.distance > reach {
		if b.distance == model.OtherDatacenter {
			p += penaltyOtherDatacenter
		} else {
			p += penaltyOtherNode
		}
	}
	if r.Canary != nil && b.canary != wantCanary {
		p += penaltyOtherVersion
	}
	if now.Before(b.ejectedUntil) {
		p += penaltyEjected
	}
	switch b.state {
	case model.EndpointDisconnected:
		p += penaltyDisconnected
	case model.EndpointUnready:
		p += penaltyUnready
	case model.EndpointUnhealthy:
		p += penaltyUnhealthy
	}
	return p
}
