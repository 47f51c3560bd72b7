package scheduler

import (
	"cmp"
	"fmt"
	"math"
	"math/bits"
	"slices"

	"cube/api"
)

const (
	// maxRatings is the number of distinct requests for which a view caches node scores. The cache may grow to twice
	// this size; see lru. Each entry takes 8 bytes per node.
	maxRatings = 16
	// maxScans is the maximum number of placements per task that use a linear scan of the ratings. Each scan takes a
	// few microseconds. Beyond this limit, it is cheaper to score every node and build a heap, which takes at least 100
	// microseconds.
	maxScans = 16
)

// ratings caches node scores for requests with the same shape, meaning the same fixed filters, devices, resources,
// affinities and algorithm. The scores assume that the job has no instances on the node, so they can be shared between
// jobs. Only nodes that have changed are rescored.
type ratings struct {
	scores []float64 // score of each feasible node; NaN if the node cannot run an instance
	// seen is the number of entries in view.changes that the scores already reflect. It is -1 before the first use.
	seen int
	// reusable is true if the ratings remain valid across batches, because the algorithm uses only data tracked by the
	// view.
	reusable bool
}

// rank ranks the nodes for a request. The request's counts must be up to date.
func (c *reconciler) rank(r *request) *ranking {
	k := newRanking(r, c.algorithm(r), c.rows)
	algorithm := cmp.Or(c.job.Scheduler, c.options.Algorithm, api.DefaultAlgorithm)
	static := slices.ContainsFunc(r.task.Ports, func(p api.Port) bool { return p.Static != 0 })
	dependsOnOtherNodes := len(r.task.Spreads) > 0 || algorithm == api.AlgorithmRoundRobin
	if dependsOnOtherNodes || static || r.narrowed || len(r.bound.claims) > 0 {
		// Cached ratings don't apply here, because node scores depend on other nodes, static ports or the job.
		return k
	}
	ask := r.task.Reserved()
	key := fmt.Appendf(r.shape, "%d %d %d\n%s", ask.CPU, ask.Memory, ask.Disk, algorithm)
	for _, a := range r.task.Affinities {
		key = append(append(key, '\n'), conditionKey(a.Attribute, a.Operator, a.Value)...)
		key = fmt.Appendf(key, " %d", a.Weight)
	}
	v := r.view
	k.scansLeft = maxScans
	ok := false
	k.ratings, ok = v.ratings.get(string(key))
	if !ok {
		usesBestFit := algorithm == api.AlgorithmBinpack && v.devices == nil
		reusable := algorithm == api.AlgorithmSpread || usesBestFit
		k.ratings = &ratings{scores: make([]float64, len(v.nodes)), seen: -1, reusable: reusable}
		v.ratings.put(string(key), k.ratings)
	}
	return k
}

// best returns the best node for another instance, or -1 if only excluded nodes can run it. Nodes that already have
// instances of the job are scored separately.
func (k *ranking) best(exclude ...int32) int {
	k.refresh()
	scores, touched := k.ratings.scores, k.request.view.counts.touched
	changed := append(slices.Clip(touched), exclude...)
	cached := make([]float64, len(changed))
	for i, node := range changed {
		cached[i] = scores[node]
	}
	for _, node := range touched {
		if k.request.feasible.has(int(node)) {
			scores[node] = k.rate(int(node))
		}
	}
	for _, node := range exclude {
		scores[node] = math.NaN()
	}
	node := k.top()
	for i, node := range changed {
		scores[node] = cached[i]
	}
	return node
}

// refresh updates the ratings of nodes that have changed.
func (k *ranking) refresh() {
	r, t := k.request, k.ratings
	changes := r.view.changes
	if t.seen < 0 || len(changes)-t.seen > len(t.scores)/2 {
		r.feasible.each(func(node int) { t.scores[node] = k.rateAlone(node) })
	} else {
		for _, node := range changes[t.seen:] {
			if r.feasible.has(int(node)) {
				t.scores[node] = k.rateAlone(int(node))
			}
		}
	}
	t.seen = len(changes)
}

// rate returns a node's score for the request.
func (k *ranking) rate(node int) float64 {
	if !k.request.fits(node) {
		return math.NaN()
	}
	// NaN would mean that the instance doesn't fit, so an undefined score becomes the lowest one.
	if score := k.score(node); !math.IsNaN(score) {
		return score
	}
	return math.Inf(-1)
}

// rateAlone returns a node's score as if the job had no instances on it.
func (k *ranking) rateAlone(node int) float64 {
	c := &k.request.view.counts
	task, job, live := c.task[node], c.job[node], c.live[node]
	if task|job|live == 0 {
		return k.rate(node)
	}
	c.task[node] = 0
	c.job[node] = 0
	c.live[node] = 0
	score := k.rate(node)
	c.task[node] = task
	c.job[node] = job
	c.live[node] = live
	return score
}

// top returns the feasible node with the highest score, or -1 if there is none. See the candidate type for how ties are
// broken.
func (k *ranking) top() int {
	scores, open := k.ratings.scores, k.request.feasible
	highest := math.Inf(-1)
	for w, word := range open {
		// Fast path: most words are all ones or all zeros.
		if word == ^uint64(0) {
			for _, score := range scores[w<<6 : w<<6+64] {
				if score > highest {
					highest = score
				}
			}
			continue
		}
		for ; word != 0; word &= word - 1 {
			if score := scores[w<<6+bits.TrailingZeros64(word)]; score > highest {
				highest = score
			}
		}
	}
	best, least := -1, uint64(0)
	open.each(func(node int) {
		if scores[node] == highest {
			if tie := k.tie(node); best < 0 || tie < least {
				best, least = node, tie
			}
		}
	})
	return best
}
