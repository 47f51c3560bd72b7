package scheduler

import (
	"cmp"
	"math"

	"cube/api"
	"cube/internal/model"
)

// These constants weight placement preferences relative to the algorithm's base score, which is at most 1:
//
//	affinity of weight 100     1, so it outweighs any difference between two nodes' algorithm scores
//	spread of weight 50        1 per instance with the same attribute value, so counts differ by at most one
//	binpack's anti-affinity    1/2 times the share of the task's instances that already run on the node
const (
	affinityUnit       = 1.0 / 100
	spreadUnit         = 1.0 / 50
	antiAffinityWeight = 0.5
)

// scoring returns the score of a node that can run another instance. Higher is better. The score is based on the
// current state of the view.
type scoring func(node int) float64

// algorithm returns the scoring function for the job's algorithm, including affinities. If the job does not specify an
// algorithm, the batch default is used.
func (c *reconciler) algorithm(r *request) scoring { return r.withAffinities(c.base(r)) }

func (c *reconciler) algorithmName() string {
	return cmp.Or(c.job.Scheduler, c.options.Algorithm, api.DefaultAlgorithm)
}

// base returns the scoring function for the job's algorithm, excluding affinities.
func (c *reconciler) base(r *request) scoring {
	switch c.algorithmName() {
	case api.AlgorithmSpread:
		return r.preferDataHome(r.spreadOut)
	case api.AlgorithmEPVM:
		return r.marginalCost()
	case api.AlgorithmGreedy:
		return r.leastLoaded()
	case api.AlgorithmRoundRobin:
		return r.roundRobin(c.rows)
	}
	if r.view.devices != nil {
		return r.leastLoss()
	}
	return r.bestFit
}

// bestFit prefers the node that would be fullest after the placement, weighting CPU and memory equally. It subtracts an
// anti-affinity penalty to spread out tasks that have few instances. For example, if a task has two instances, they are
// placed on the same node only if the next best node is 25% emptier. For tasks with many instances, the penalty is
// negligible.
func (r *request) bestFit(node int) float64 { return r.fullAfter(node) - r.antiAffinity(node) }

// fullAfter returns the fraction of the node's capacity that would be reserved after placing another instance.
func (r *request) fullAfter(node int) float64 {
	v, ask := r.view, r.task.Reserved()
	return (v.cpu[node] + float64(ask.CPU)*v.perCPU[node] + v.memory[node] + float64(ask.Memory)*v.perMemory[node]) / 2
}

// antiAffinity returns the penalty for instances of the task that are already on the node.
func (r *request) antiAffinity(node int) float64 {
	return antiAffinityWeight * float64(r.view.counts.task[node]) / float64(max(r.task.Count, 1))
}

// spreadOut prefers the node with the fewest instances of the task. Ties go to the node with the fewest instances of
// the job's other tasks (capped at 15), then to the emptiest node.
func (r *request) spreadOut(node int) float64 {
	v := r.view
	own := v.counts.task[node]
	others := min(v.counts.job[node]-own, 15)
	// The factors keep each term below one step of the term before it, so that it only breaks ties.
	return -float64(own) - (float64(others)+r.fullWithoutLeaving(node)*0.999)/16
}

// preferDataHome gives the node with the job's other data the best score that spreadOut has for as many instances. A
// volume's instances wait for its machine, so with volumes on three machines, the death of any would stop the app.
func (r *request) preferDataHome(spread scoring) scoring {
	home := r.dataHome()
	if home < 0 {
		return spread
	}
	return func(node int) float64 {
		if node == home {
			return stayBonus - float64(r.view.counts.task[node])
		}
		return spread(node)
	}
}

// stayBonus only decides between nodes that are equally full.
const stayBonus = 1e-9

// fullWithoutLeaving returns the fraction of the node's capacity that stays reserved once the task's outgoing instances
// are gone. If they were counted, each would push its successor to another node, which may have to pull the whole
// image.
func (r *request) fullWithoutLeaving(node int) float64 {
	v := r.view
	full := (v.cpu[node] + v.memory[node]) / 2
	if leaving := v.counts.live[node] - v.counts.task[node]; leaving > 0 {
		full = max(full-float64(leaving)*v.counts.smallest[node], 0) - stayBonus
	}
	return min(full, 1)
}

// leastLoaded prefers the node with the lowest CPU usage, computed as the measured usage plus this plan's placements.
// If no measurement is available, reserved CPU is used instead.
func (r *request) leastLoaded() scoring {
	v := r.view
	m := v.load()
	return func(node int) float64 {
		if used, ok := m.usedCPU(v, node); ok {
			return 1 - used
		}
		return 1 - v.cpu[node]
	}
}

// roundRobin cycles through the nodes in ID order. It starts after the last node used in this batch or, failing that,
// the node that received the job's latest allocation. If neither exists, the starting point is derived from the state
// index. Each round-robin placement lowers the chosen node's score by 1.
func (r *request) roundRobin(rows []model.AllocationRow) scoring {
	v := r.view
	size := len(v.nodes)
	last := v.lastRotated
	if last < 0 && size > 0 {
		last = int(v.base % uint64(size))
		var newest *model.AllocationRow
		for i := range rows {
			if rows[i].NodeOrdinal < 0 {
				continue
			}
			if newest == nil || rows[i].ID > newest.ID {
				newest, last = &rows[i], rows[i].NodeOrdinal
			}
		}
	}
	r.turns = make([]int32, size)
	return func(node int) float64 {
		distance := (node - last - 1 + size) % size
		return -float64(r.turns[node]) - float64(distance)/float64(size)
	}
}

// withAffinities extends the base scoring function with the task's affinities.
func (r *request) withAffinities(base scoring) scoring {
	type affinity struct {
		nodes  bitmap
		weight float64
	}
	var affinities []affinity
	for _, a := range r.task.Affinities {
		match, err := newMatcher(a.Operator, a.Value)
		if err != nil {
			continue // no node matches an invalid affinity
		}
		key := conditionKey(a.Attribute, a.Operator, a.Value)
		nodes := r.view.set(key, attributeTest(a.Attribute, match))
		affinities = append(affinities, affinity{nodes, float64(a.Weight) * affinityUnit})
	}
	if len(affinities) == 0 {
		return base
	}
	return func(node int) float64 {
		score := base(node)
		for _, w := range affinities {
			if w.nodes.has(node) {
				score += w.weight
			}
		}
		return score
	}
}

// opportunity holds the current cost of each node's resources. The cost is n^u, where n is the number of nodes and u is
// the utilization. Costs are computed once per batch and updated for the affected node after each placement.
type opportunity struct {
	log         float64 // natural logarithm of n
	cpu, memory []float64
}

// marginalCost implements E-PVM, as described by Amir, Awerbuch, Barak, Borgstrom and Keren in "An Opportunity Cost
// Approach for Job Assignment in a Scalable Computing Cluster" (IEEE TPDS 11(7), 2000). To make resources comparable,
// each is assigned a cost of n^u, where n is the number of nodes and u is the resource's utilization. An instance is
// placed on the node with the smallest increase in combined CPU and memory cost. Utilization is based on reserved or
// measured usage, whichever is greater.
//
// Placing an instance increases the cost by n^u (n^a - 1), where a is the fraction of the resource it requests. The
// score is this increase, negated and divided by the maximum cost.
func (r *request) marginalCost() scoring {
	v, ask := r.view, r.task.Reserved()
	o := v.costs()
	maxCost := 2 * math.Expm1(o.log)
	growCPU, growMemory := growth(o.log, ask.CPU), growth(o.log, ask.Memory)
	return func(node int) float64 {
		return -(o.cpu[node]*growCPU(v.perCPU[node]) + o.memory[node]*growMemory(v.perMemory[node])) / maxCost
	}
}

// growth returns a function that computes n^a - 1, where a = amount / capacity. The function's argument is the
// reciprocal of the node's capacity. It caches the last result, because adjacent nodes often have the same capacity.
func growth(log float64, amount int64) func(per float64) float64 {
	lastPer, last := 0.0, 0.0
	return func(per float64) float64 {
		if per != lastPer {
			lastPer, last = per, math.Expm1(float64(amount)*per*log)
		}
		return last
	}
}

func (v *view) costs() *opportunity {
	if v.opportunity == nil {
		v.load()
		size := len(v.nodes)
		v.opportunity = &opportunity{math.Log(float64(max(size, 2))), make([]float64, size), make([]float64, size)}
		for i := range v.nodes {
			v.opportunity.recompute(v, i)
		}
	}
	return v.opportunity
}

func (o *opportunity) recompute(v *view, node int) {
	cpu, memory := v.cpu[node], v.memory[node]
	if used, ok := v.measured.usedCPU(v, node); ok {
		cpu = max(cpu, used)
	}
	if used, ok := v.measured.usedMemory(v, node); ok {
		memory = max(memory, used)
	}
	o.cpu[node], o.memory[node] = math.Exp(cpu*o.log), math.Exp(memory*o.log)
}
