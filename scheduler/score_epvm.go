package scheduler

import "math"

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
