package scheduler

import (
	"cmp"

	"cube/api"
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
	return cmp.Or(c.job.Scheduler, c.options.Algorithm, api.AlgorithmBinpack)
}

// base returns the scoring function for the job's algorithm, excluding affinities.
func (c *reconciler) base(r *request) scoring {
	switch c.algorithmName() {
	case api.AlgorithmSpread:
		return r.spreadOut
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
	full := min((v.cpu[node]+v.memory[node])/2, 1)
	return -float64(own) - (float64(others)+full*0.999)/16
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
func (r *request) roundRobin(rows []api.AllocationRow) scoring {
	v := r.view
	size := len(v.nodes)
	last := v.lastRotated
	if last < 0 && size > 0 {
		last = int(v.base % uint64(size))
		var newest *api.AllocationRow
		for i := range rows {
			if rows[i].NodeOrdinal >= 0 && (newest == nil || rows[i].ID > newest.ID) {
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
