package routing

import (
	"math"
	"slices"

	"cube/fsm"
	"cube/internal/model"
)

const (
	// subsetSize is large enough to balance one node's traffic. Limiting the size keeps a change in a large service
	// from waking every node.
	subsetSize = 32
	// edgeSubsetSize is much larger because a few edges have to spread all external traffic.
	edgeSubsetSize = 4096
	// edgeCanaries is the number of healthy canaries always included in an edge's subset, so that the canaries receive
	// their share of a route's traffic. For other nodes, canaries get no special treatment, since including a canary in
	// every subset would overload it.
	edgeCanaries = 32
)

// subset selects the endpoints to send to a node. The endpoints are ranked for each node by distance and then by
// rendezvous hashing (Thaler and Ravishankar, 1998), which spreads the nodes evenly and changes as few subsets as
// possible.
//
// The best-ranked endpoints stay in the subset while they are unhealthy, because a node can only fall back to instances
// that it has seen healthy. If fewer than half of them are healthy, the next healthy ones are added.
type subset struct {
	from   location
	slot   int    // see fsm.ServiceTarget
	canary uint64 // job version of the canaries
	// The highest included rank for all endpoints, healthy endpoints and healthy canaries, respectively.
	anyUpTo, healthyUpTo, canaryUpTo uint64
}

func newSubset(s *service, slot int, from location, edge bool) subset {
	sub := subset{from: from, slot: slot, canary: s.canary, anyUpTo: math.MaxUint64}
	size := subsetSize
	if edge {
		size = edgeSubsetSize
	}
	if slot != fsm.AllSlots || len(s.endpoints) <= size {
		return sub
	}
	all, healthy, canaries := newLowest(size), newLowest(size/2), newLowest(edgeCanaries)
	for i := range s.endpoints {
		e := &s.endpoints[i].instance
		if e.state == model.EndpointUnready && !e.early {
			continue
		}
		rank := sub.rank(e)
		all.add(rank)
		if e.state == model.EndpointHealthy {
			healthy.add(rank)
			if e.version == s.canary {
				canaries.add(rank)
			}
		}
	}
	sub.anyUpTo = all.trim()
	sub.healthyUpTo = healthy.trim()
	if edge {
		sub.canaryUpTo = canaries.trim()
	}
	return sub
}

// rank puts the distance into the top two bits, so that the hash only orders endpoints at the same distance.
func (s *subset) rank(e *instance) uint64 {
	return uint64(s.from.distance(e.location))<<62 | mix(s.from.node, uint64(e.id))>>2
}

// contains reports whether an endpoint is in the subset. For a new endpoint, it reports whether adding the endpoint
// would change the subset.
func (s *subset) contains(e *instance) bool {
	if s.slot != fsm.AllSlots {
		return int(e.slot) == s.slot
	}
	if e.state == model.EndpointUnready && !e.early {
		return false
	}
	rank := s.rank(e)
	if rank <= s.anyUpTo {
		return true
	}
	if e.state != model.EndpointHealthy {
		return false
	}
	amongCanaries := e.version == s.canary && rank <= s.canaryUpTo
	return rank <= s.healthyUpTo || amongCanaries
}

// lowest finds the nth lowest of many values without sorting all of them.
type lowest struct {
	n      int
	limit  uint64
	values []uint64
}

func newLowest(n int) lowest { return lowest{n: n, limit: math.MaxUint64} }

func (l *lowest) add(value uint64) {
	if value < l.limit {
		l.values = append(l.values, value)
		if len(l.values) == 2*l.n {
			l.trim()
		}
	}
}

// trim drops all but the n lowest values. It returns the highest of them, or math.MaxUint64 if there are fewer than n.
func (l *lowest) trim() uint64 {
	if len(l.values) >= l.n {
		slices.Sort(l.values)
		l.values = l.values[:l.n]
		l.limit = l.values[l.n-1]
	}
	return l.limit
}
