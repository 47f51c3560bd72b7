package scheduler

import (
	"slices"

	"cube/internal/model"
)

// ranking is a heap of the nodes that can run an instance of a task, with the best node at the top. A placement only
// changes the score of one node, so only the top of the heap has to be reordered.
//
// Spreads complicate this, because a placement penalizes every node with the same attribute value. Nodes are therefore
// grouped by attribute values. A placement shifts all scores in a group equally, which preserves the order within the
// group. Each group is a heap, and the groups form a second heap ordered by best node score minus group cost. With a
// single spread, a placement changes only one group's cost. With multiple spreads, all groups are re-sorted.
//
// Most evaluations only place a few instances. Where possible, these are placed using the cached scores in ratings, and
// the heaps are built lazily.
type ranking struct {
	request   *request
	score     scoring
	ratings   *ratings
	scansLeft int // remaining placements that may use the cached scores
	spreads   []spreadTable
	built     bool // the groups have been created
	groups    []group
	order     []int32 // heap of the groups that still have nodes
	dirty     bool    // the top node has changed, so the heaps need fixing
	before    func(a, b int32) bool
	vetoes    func(node int) bool // if it holds for the best node, nothing is placed; may be nil
}

// group is a set of nodes that have the same value for every spread attribute.
type group struct {
	nodes  []candidate // The best node is always first. The others are only in heap order if the heaped flag is set.
	heaped bool
	values []int32 // value of each spread, as an index into its table
	cost   float64
}

// candidate is a scored node. Ties are broken by the tie field (lower wins), which combines the job's instance count on
// the node with a hash of the node and job. The hash keeps different jobs from favoring the same node.
type candidate struct {
	score float64
	tie   uint64
	node  int32
}

func better(a, b candidate) bool {
	if a.score != b.score {
		return a.score > b.score
	}
	if a.tie != b.tie {
		return a.tie < b.tie
	}
	return a.node < b.node
}

// newRanking ranks the nodes for r, whose counts must be up to date. rows holds the job's allocation rows.
func newRanking(r *request, score scoring, rows []model.AllocationRow) *ranking {
	k := &ranking{request: r, score: score, spreads: newSpreadTables(r, rows)}
	k.before = k.betterGroup
	return k
}

// build ranks all nodes based on their current state.
func (k *ranking) build() {
	r := k.request
	k.built = true
	if len(k.spreads) == 0 {
		// The buffer can be reused, because a batch only ranks nodes for one task at a time.
		k.groups = []group{{nodes: r.view.scratch[:0]}}
	}
	places := map[string]int32{} // maps spread values to group index
	var key []byte
	r.feasible.each(func(node int) {
		if !r.fits(node) {
			return
		}
		g := int32(0)
		if len(k.spreads) > 0 {
			key = k.groupKey(key[:0], node)
			place, ok := places[string(key)]
			if !ok {
				place = int32(len(k.groups))
				places[string(key)] = place
				k.groups = append(k.groups, k.newGroup(node))
			}
			g = place
		}
		k.groups[g].nodes = append(k.groups[g].nodes, k.candidate(node))
	})
	for g := range k.groups {
		if nodes := k.groups[g].nodes; len(nodes) > 0 {
			best := 0
			for i := range nodes {
				if better(nodes[i], nodes[best]) {
					best = i
				}
			}
			nodes[0], nodes[best] = nodes[best], nodes[0]
			k.order = append(k.order, int32(g))
		}
	}
	heapify(k.order, k.before)
}

func (k *ranking) candidate(node int) candidate {
	return candidate{k.score(node), k.tie(node), int32(node)}
}

// tie returns candidate.tie. The top 16 bits hold the job's instance count on the node, and the rest hold the hash.
func (k *ranking) tie(node int) uint64 {
	v := k.request.view
	return uint64(v.counts.job[node])<<48 | mix64(v.hash[node]^k.request.seed)>>16
}

func (k *ranking) groupKey(key []byte, node int) []byte {
	for i := range k.spreads {
		value := k.spreads[i].of[node]
		key = append(key, byte(value), byte(value>>8), byte(value>>16), byte(value>>24))
	}
	return key
}

func (k *ranking) newGroup(node int) group {
	g := group{values: make([]int32, len(k.spreads))}
	for i := range k.spreads {
		g.values[i] = k.spreads[i].of[node]
	}
	g.cost = k.cost(&g)
	return g
}

func (k *ranking) cost(g *group) float64 {
	cost := 0.0
	for i, value := range g.values {
		cost += k.spreads[i].cost(value)
	}
	return cost
}

func (k *ranking) betterGroup(a, b int32) bool {
	x, y := k.groups[a].nodes[0], k.groups[b].nodes[0]
	x.score -= k.groups[a].cost
	y.score -= k.groups[b].cost
	return better(x, y)
}

// next places an instance on the best node that is not excluded. It returns the node and the ports and devices assigned
// to the instance. ok is false if no node can run the instance.
func (k *ranking) next(exclude ...int32) (node int, given grant, ok bool) {
	r := k.request
	if k.scansLeft > 0 {
		k.scansLeft--
		node = k.best(exclude...)
		if node < 0 || (k.vetoes != nil && k.vetoes(node)) {
			return 0, grant{}, false
		}
		given.ports, ok = r.bindPorts(node)
		if ok {
			given.devices = r.claim(node)
			r.assign(node, given)
			return node, given, true
		}
		// The best node is out of dynamic ports. The cached scores don't account for ports, so fall back to the heap.
		k.scansLeft = 0
	}
	return k.take(exclude)
}

// nextAvoiding is like ranking.next but avoids the given nodes, which must be sorted worst first. If the instance fits
// nowhere else, those nodes are tried in reverse order.
func (k *ranking) nextAvoiding(from []int32) (node int, given grant, ok bool) {
	for {
		node, given, ok = k.next(from...)
		if ok || len(from) == 0 {
			return node, given, ok
		}
		from = from[:len(from)-1]
	}
}

// take is ranking.next without the cached scores.
func (k *ranking) take(exclude []int32) (node int, given grant, ok bool) {
	if !k.built {
		k.build()
	}
	if k.dirty {
		k.fix()
	}
	r := k.request
	var skipped []skippedNode
	if len(exclude) > 0 {
		defer func() { k.reinsert(skipped) }()
	}
	for len(k.order) > 0 {
		g := &k.groups[k.order[0]]
		if slices.Contains(exclude, g.nodes[0].node) {
			skipped = append(skipped, skippedNode{k.order[0], g.nodes[0]})
			g.drop()
			k.fix()
			continue
		}
		node = int(g.nodes[0].node)
		if k.vetoes != nil && k.vetoes(node) {
			return 0, grant{}, false
		}
		given.ports, ok = r.bindPorts(node)
		if !ok {
			g.drop()
			k.fix()
			continue
		}
		given.devices = r.claim(node)
		r.assign(node, given)
		for i, value := range g.values {
			k.spreads[i].counts[value]++
		}
		if r.fits(node) {
			g.nodes[0] = k.candidate(node)
		} else {
			g.drop()
		}
		k.dirty = true
		return node, given, true
	}
	return 0, grant{}, false
}

// skippedNode is a node that was temporarily removed from its group.
type skippedNode struct {
	group int32
	candidate
}

// reinsert puts nodes back into their groups.
func (k *ranking) reinsert(nodes []skippedNode) {
	if len(nodes) == 0 {
		return
	}
	if k.dirty {
		k.fix()
	}
	for _, n := range nodes {
		g := &k.groups[n.group]
		if len(g.nodes) == 0 {
			g.cost = k.cost(g)
			k.order = append(k.order, n.group)
		}
		g.nodes, g.heaped = append(g.nodes, n.candidate), false
		if last := len(g.nodes) - 1; better(n.candidate, g.nodes[0]) {
			g.nodes[0], g.nodes[last] = g.nodes[last], g.nodes[0]
		}
	}
	heapify(k.order, k.before)
}

// drop removes the group's best node. An arbitrary node takes its place until ranking.fix restores the heap order.
func (g *group) drop() {
	last := len(g.nodes) - 1
	g.nodes[0] = g.nodes[last]
	g.nodes = g.nodes[:last]
}

// fix restores heap order in the top group after its top node changes, then reorders the groups.
func (k *ranking) fix() {
	k.dirty = false
	g := &k.groups[k.order[0]]
	if g.heaped {
		siftDown(g.nodes, 0, better)
	} else {
		heapify(g.nodes, better)
		g.heaped = true
	}
	if len(g.nodes) == 0 {
		last := len(k.order) - 1
		k.order[0] = k.order[last]
		k.order = k.order[:last]
	} else {
		g.cost = k.cost(g)
	}
	if len(k.spreads) < 2 {
		siftDown(k.order, 0, k.before)
		return
	}
	for _, i := range k.order {
		k.groups[i].cost = k.cost(&k.groups[i])
	}
	heapify(k.order, k.before)
}

func heapify[T any](h []T, better func(a, b T) bool) {
	for i := len(h)/2 - 1; i >= 0; i-- {
		siftDown(h, i, better)
	}
}

// siftDown moves the element at i down to its position in the heap.
func siftDown[T any](h []T, i int, better func(a, b T) bool) {
	for {
		best := 2*i + 1
		if best >= len(h) {
			return
		}
		if right := best + 1; right < len(h) && better(h[right], h[best]) {
			best = right
		}
		if !better(h[best], h[i]) {
			return
		}
		h[i], h[best] = h[best], h[i]
		i = best
	}
}

// goldenRatio64 is 2^64 divided by the golden ratio. Multiplying by it makes the high bits depend on all input bits.
const goldenRatio64 = 0x9e3779b97f4a7c15

// hashString returns the FNV-1a hash of s, finalized with mix64. The result is stable across machines and Go versions.
func hashString(s string) uint64 {
	h := uint64(14695981039346656037)
	for i := 0; i < len(s); i++ {
		h = (h ^ uint64(s[i])) * 1099511628211
	}
	return mix64(h)
}

// mix64 is the finalizer of SplitMix64 (Steele, Lea, Flood 2014). Every input bit affects every output bit.
func mix64(h uint64) uint64 {
	h = (h ^ h>>30) * 0xbf58476d1ce4e5b9
	h = (h ^ h>>27) * 0x94d049bb133111eb
	return h ^ h>>31
}
