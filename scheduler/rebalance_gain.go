package scheduler

import (
	"cmp"

	"cube/api"
	"cube/internal/model"
)

// rows returns the job's allocations with the planned moves applied.
func (t *movableTask) rows() []model.AllocationRow {
	out := make([]model.AllocationRow, len(*t.instances))
	for i, s := range *t.instances {
		out[i] = *s.row
		out[i].ID, out[i].NodeOrdinal = s.id, s.node
	}
	return out
}

// front holds the two best nodes for a combination of spread values. The runner-up is used for instances that are
// already on the best node.
type front struct {
	first, second candidate
	values        []int32 // value of each spread
}

// findBest finds the best move for a task. It computes the best destination nodes once and reuses them for every
// instance. This works because removing an instance only changes the score of the node it was on.
func (h *search) findBest(t *movableTask) {
	t.best = option{instance: -1}
	rows := t.rows()
	c := &reconciler{batch: h.batch, job: t.job, rows: rows}
	r := newRequest(h.view, t.job, t.task)
	r.count(rows, nil)
	base := c.base(r)
	a := scores{request: r, base: base, score: r.withAffinities(base)}
	k := newRanking(r, a.score, rows)
	a.spreads = k.spreads
	fronts := h.fronts(k)
	a.colocated = r.nodeOfRemainingInstances() >= 0
	if h.usesRoundRobin(t.job) && !a.colocated {
		return
	}
	seen := map[int]bool{}
	for _, i := range t.movable {
		s := &(*t.instances)[i]
		if seen[s.node] && !s.moved {
			continue // The node was already checked for another instance.
		}
		if !r.feasible.has(s.node) {
			continue // The node has no score, because it isn't accepting instances.
		}
		seen[s.node] = seen[s.node] || !s.moved
		o := h.bestFor(t, &a, k, fronts, s.node)
		o.instance = i
		if o.gain < h.minGain && !o.separates {
			continue
		}
		if s.moved {
			t.best.again = true
		} else if t.best.instance < 0 || o.gain > t.best.gain {
			o.again = t.best.again
			t.best = o
		}
	}
}

// fronts returns the best nodes for an additional instance, with one front per combination of spread values.
func (h *search) fronts(k *ranking) (out []front) {
	r := k.request
	places := map[string]int{}
	var key []byte
	r.feasible.each(func(node int) {
		if !r.fits(node) { // dynamic ports are only checked when the move is made
			return
		}
		key = k.groupKey(key[:0], node)
		place, known := places[string(key)]
		if !known {
			place = len(out)
			places[string(key)] = place
			f := front{first: candidate{node: -1}, second: candidate{node: -1}}
			for i := range k.spreads {
				f.values = append(f.values, k.spreads[i].of[node])
			}
			out = append(out, f)
		}
		f, n := &out[place], k.candidate(node)
		switch {
		case f.first.node < 0 || better(n, f.first):
			f.first, f.second = n, f.first
		case f.second.node < 0 || better(n, f.second):
			f.second = n
		}
	})
	return out
}

// scores holds a task's node scoring functions.
type scores struct {
	*request
	base, score scoring
	spreads     []spreadTable
	colocated   bool // the task has several instances, and all are on one node
}

// spreadCost returns the cost of the task's spreads for a node with the given spread values.
func (a *scores) spreadCost(values func(i int) int32) (sum float64) {
	for i := range a.spreads {
		sum += a.spreads[i].cost(values(i))
	}
	return sum
}

// bestFor returns the best move for an instance on the given node. The gain is 0 if no other node is better, or if the
// move would not improve the cluster as a whole. If all instances of a service run on one node, a move to a second
// node is always made. A move that would put them all on one node is never made.
func (h *search) bestFor(t *movableTask, a *scores, k *ranking, fronts []front, from int) (o option) {
	h.remove(a, from, 1)
	defer h.remove(a, from, -1)
	at := func(node int) func(i int) int32 {
		return func(i int) int32 { return a.spreads[i].of[node] }
	}
	stay := k.candidate(from)
	stay.score -= a.spreadCost(at(from))
	best := candidate{node: -1}
	for i := range fronts {
		n := fronts[i].first
		if int(n.node) == from {
			n = fronts[i].second
		}
		if n.node < 0 {
			continue
		}
		n.score -= a.spreadCost(func(s int) int32 { return fronts[i].values[s] })
		if best.node < 0 || better(n, best) {
			best = n
		}
	}
	if best.node < 0 {
		return o
	}
	if !a.colocated && !better(best, stay) {
		return o
	}
	if !a.colocated && best.node == a.nodeOfRemainingInstances() {
		return o // The service would lose its second node.
	}
	to := int(best.node)
	o.to, o.gain = to, best.score-stay.score
	penalty := a.spreadCost(at(from)) - a.spreadCost(at(to))
	own := a.base(to) - a.base(from)
	o.why = [3]float64{own, o.gain - penalty - own, penalty}
	o.separates = a.colocated
	if !o.separates && h.clusterGain(t, a, from, to, o.gain-own) <= 0 {
		return option{}
	}
	return o
}

// remove takes one of the task's instances off the given node in the view. A sign of -1 undoes the removal.
func (h *search) remove(a *scores, node int, sign int64) {
	v, res := h.view, a.task.Reserved()
	res = api.Resources{CPU: sign * res.CPU, Memory: sign * res.Memory, Disk: sign * res.Disk}
	v.free[node] = v.free[node].Add(res)
	v.planned[node] = v.planned[node].Sub(res)
	v.recompute(node)
	if v.opportunity != nil {
		v.opportunity.recompute(v, node)
	}
	if v.devices != nil && v.devices.nodeFits != nil {
		v.devices.nodeFits.changed(node)
	}
	v.counts.task[node] -= int32(sign)
	v.counts.job[node] -= int32(sign)
	v.counts.live[node] -= int32(sign)
	for i := range a.spreads {
		a.spreads[i].counts[a.spreads[i].of[node]] -= int32(sign)
	}
}

// initAverages computes the average node size and the sign used by clusterGain.
func (h *search) initAverages() {
	for i := range h.view.total {
		h.meanCPU += float64(h.view.total[i].CPU) / float64(len(h.view.total))
		h.meanMemory += float64(h.view.total[i].Memory) / float64(len(h.view.total))
	}
	h.sign = -1
	if cmp.Or(h.options.Algorithm, api.DefaultAlgorithm) == api.AlgorithmBinpack {
		h.sign = 1
	}
}

// clusterGain returns how much a move improves the cluster as a whole. Scores alone are not enough, because they only
// reflect one instance's preferences. Suppose that a small instance prefers full nodes and a large one avoids them. The
// small one could then follow the large one from node to node forever. To prevent this, every move must also improve a
// cluster-wide metric with two parts. The first is the sum of squared node loads, which binpack maximizes and the other
// algorithms minimize. The second is the sum of the spread and affinity scores, weighted by instance size.
func (h *search) clusterGain(t *movableTask, a *scores, from, to int, preference float64) float64 {
	v, ask := h.view, t.task.Reserved()
	cpu, memory := 0.0, 0.0 // requested resources, relative to an average node
	if h.meanCPU > 0 {
		cpu = float64(ask.CPU) / h.meanCPU
	}
	if h.meanMemory > 0 {
		memory = float64(ask.Memory) / h.meanMemory
	}
	size := max((cpu+memory)/2, 1e-6)
	own := float64(v.counts.task[from] - v.counts.task[to])
	switch cmp.Or(t.job.Scheduler, h.options.Algorithm, api.DefaultAlgorithm) {
	case api.AlgorithmSpread:
		preference += own
	case api.AlgorithmBinpack:
		preference += own * antiAffinityWeight / float64(max(t.task.Count, 1))
	}
	cpuTo, memoryTo := h.loaded(to, ask)
	cpuFrom, memoryFrom := h.loaded(from, ask)
	load := cpu*(cpuTo-cpuFrom) + memory*(memoryTo-memoryFrom)
	const rounding = 1e-9
	return size*preference + h.sign*load/2 - rounding
}

// loaded returns the node's CPU and memory utilization averaged over the states before and after the move, which is the
// same as adding half of the requested resources. Measured load is taken into account if the cluster's scheduling
// algorithm uses it.
func (h *search) loaded(node int, ask api.Resources) (cpu, memory float64) {
	v := h.view
	cpu, memory = v.cpu[node], v.memory[node]
	if a := h.options.Algorithm; a == api.AlgorithmGreedy || a == api.AlgorithmEPVM {
		if used, ok := v.load().usedCPU(v, node); ok {
			cpu = max(cpu, used)
		}
		if used, ok := v.load().usedMemory(v, node); ok {
			memory = max(memory, used)
		}
	}
	return cpu + float64(ask.CPU)*v.perCPU[node]/2, memory + float64(ask.Memory)*v.perMemory[node]/2
}
