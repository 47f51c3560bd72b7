package packing

import (
	"math"
	"math/bits"
	"math/rand/v2"
)

// algorithm decides where tasks go. The caller updates the cluster after each placement and removal.
type algorithm interface {
	// place chooses a placement for the given arrival. ok is false if the task is rejected.
	place(arrival int, t *Task) (s placement, ok bool)
	// remove is called when a previously placed task finishes.
	remove(arrival int)
}

// ranked chooses the machine with the highest score, breaking ties randomly.
type ranked struct {
	cluster *cluster
	rng     *rand.Rand
	score   func(machine int, t *Task) float64
}

func (a *ranked) place(_ int, t *Task) (placement, bool) {
	best, bestScore, ties := -1, 0.0, 0
	for i := range a.cluster.capacities {
		if !a.cluster.fits(i, t) {
			continue
		}
		s := a.score(i, t)
		switch {
		case best < 0 || s > bestScore:
			best = i
			bestScore = s
			ties = 1
		case s == bestScore:
			ties++
			if a.rng.IntN(ties) == 0 {
				best = i
			}
		}
	}
	if best < 0 {
		return placement{}, false
	}
	return placement{best, a.cluster.capacities[best].bestFitGPUs(t)}, true
}

func (a *ranked) remove(int) {}

// utilization returns the fraction of each resource that would be in use if the task were placed on the machine.
// usesGPU is false if the machine has no GPUs or the task needs none.
func (c *cluster) utilization(machine int, t *Task) (cpu, memory, gpu float64, usesGPU bool) {
	m, r := &c.machines[machine], &c.capacities[machine]
	cpu = ratio(m.CPU-r.cpu+t.CPU, m.CPU)
	memory = ratio(m.Memory-r.memory+t.Memory, m.Memory)
	if m.GPUs == 0 || t.GPUs == 0 {
		return cpu, memory, 0, false
	}
	all := int64(m.GPUs) * wholeGPU
	return cpu, memory, ratio(all-r.sum+t.gpu(), all), true
}

func ratio(used, of int64) float64 {
	if of == 0 {
		return 0
	}
	return float64(used) / float64(of)
}

// gpuWeight is the weight given to GPUs in Kubernetes' NodeResourcesFit, where CPU and memory each have a weight of 1.
// The Kubernetes documentation recommends 3 for bin packing.
const gpuWeight = 3

// mostAllocated is Kubernetes' NodeResourcesFit with MostAllocated: it prefers the fullest machine. GPUs are left out
// if the task needs none, as Kubernetes does with extended resources.
func (c *cluster) mostAllocated(machine int, t *Task) float64 {
	cpu, memory, gpu, usesGPU := c.utilization(machine, t)
	if !usesGPU {
		return (cpu + memory) / 2
	}
	return (cpu + memory + gpuWeight*gpu) / (2 + gpuWeight)
}

// leastAllocated is Kubernetes' default, LeastAllocated: it prefers the emptiest machine.
func (c *cluster) leastAllocated(machine int, t *Task) float64 { return -c.mostAllocated(machine, t) }

// dotProduct implements the Tetris heuristic as used in the FGD paper. It prefers the machine with the smallest dot
// product of free capacity and requested resources, both normalized to the machine's size.
func (c *cluster) dotProduct(machine int, t *Task) float64 {
	m, r := &c.machines[machine], &c.capacities[machine]
	all := int64(m.GPUs) * wholeGPU
	return -(ratio(r.cpu, m.CPU)*ratio(t.CPU, m.CPU) + ratio(r.memory, m.Memory)*ratio(t.Memory, m.Memory) +
		ratio(r.sum, all)*ratio(t.gpu(), all))
}

// swarm spreads tasks like Docker Swarm: it chooses the machine with the fewest instances. Each task counts as a
// separate service.
type swarm struct {
	ranked
	instances []int
	on        map[int]int // arrival to machine
}

func newSwarm(c *cluster, rng *rand.Rand) *swarm {
	s := &swarm{instances: make([]int, len(c.capacities)), on: map[int]int{}}
	s.ranked = ranked{c, rng, func(machine int, _ *Task) float64 { return -float64(s.instances[machine]) }}
	return s
}

func (s *swarm) place(arrival int, t *Task) (placement, bool) {
	to, ok := s.ranked.place(arrival, t)
	if ok {
		s.instances[to.machine]++
		s.on[arrival] = to.machine
	}
	return to, ok
}

func (s *swarm) remove(arrival int) {
	s.instances[s.on[arrival]]--
	delete(s.on, arrival)
}

// nomad shuffles the machines for each task and picks the best of the first log2(n) feasible candidates (at least two),
// where n is the number of machines. Up to three machines with a score of 0 are skipped and used only if there are too
// few other candidates. Scoring uses Google's best fit v3 over CPU and memory. GPUs affect feasibility but not the
// score.
type nomad struct {
	cluster *cluster
	rng     *rand.Rand
	order   []int
}

func newNomad(c *cluster, rng *rand.Rand) *nomad {
	n := &nomad{c, rng, make([]int, len(c.capacities))}
	for i := range n.order {
		n.order[i] = i
	}
	return n
}

func (n *nomad) remove(int) {}

func (n *nomad) place(_ int, t *Task) (placement, bool) {
	const maxSkipped = 3
	n.rng.Shuffle(len(n.order), func(i, j int) { n.order[i], n.order[j] = n.order[j], n.order[i] })
	limit := max(2, bits.Len(uint(len(n.order)-1))) // log2, rounded up
	best, bestScore, seen, skipped := -1, 0.0, 0, 0
	consider := func(machine int, s float64) {
		if best < 0 || s > bestScore {
			best, bestScore = machine, s
		}
	}
	var low [maxSkipped]int
	for _, machine := range n.order {
		if seen == limit {
			break
		}
		if !n.cluster.fits(machine, t) {
			continue
		}
		s := n.score(machine, t)
		if s <= 0 && skipped < maxSkipped {
			low[skipped] = machine
			skipped++
			continue
		}
		seen++
		consider(machine, s)
	}
	for _, machine := range low[:min(skipped, limit-seen)] {
		consider(machine, n.score(machine, t))
	}
	if best < 0 {
		return placement{}, false
	}
	return placement{best, n.cluster.capacities[best].bestFitGPUs(t)}, true
}

func (n *nomad) score(machine int, t *Task) float64 {
	cpu, memory, _, _ := n.cluster.utilization(machine, t)
	return min(max(20-math.Pow(10, 1-cpu)-math.Pow(10, 1-memory), 0), 18) / 18
}
