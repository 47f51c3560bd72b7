package packing

import (
	"fmt"
	"strings"

	"cube/api"
)

// builder creates an algorithm for the given cluster. seed is used by randomized algorithms.
type builder func(c *cluster, t *Trace, seed uint64) algorithm

// contender is one of the algorithms being compared.
type contender struct {
	name, description string
	build             builder
}

// cubeAlgorithm stands for Cube's binpack. "cube:NAME" selects another Cube algorithm.
const cubeAlgorithm = "cube"

// contenders returns all algorithms to compare, starting with Cube's default.
func contenders() []contender {
	score := func(score func(c *cluster) func(int, *Task) float64) builder {
		return func(c *cluster, _ *Trace, seed uint64) algorithm {
			return &ranked{c, newRand(seed, "ties"), score(c)}
		}
	}
	return []contender{
		{cubeAlgorithm, "Cube's binpack, through scheduler.Schedule",
			func(c *cluster, t *Trace, _ uint64) algorithm { return newCube(c, api.AlgorithmBinpack) }},
		{"fgd", "fragmentation gradient descent; knows the workload in advance",
			func(c *cluster, t *Trace, _ uint64) algorithm { return newFGD(c, t, nil) }},
		{"fgd-random", "fragmentation gradient descent with random tie-breaking",
			func(c *cluster, t *Trace, seed uint64) algorithm { return newFGD(c, t, newRand(seed, "ties")) }},
		{"least", "least allocated node (Kubernetes)",
			score(func(c *cluster) func(int, *Task) float64 { return c.leastAllocated })},
		{"most", "most allocated node (Kubernetes)",
			score(func(c *cluster) func(int, *Task) float64 { return c.mostAllocated })},
		{"nomad", "best fit among log2(n) randomly sampled nodes (Nomad)",
			func(c *cluster, _ *Trace, seed uint64) algorithm { return newNomad(c, newRand(seed, "nodes")) }},
		{"swarm", "fewest instances (Swarm)",
			func(c *cluster, _ *Trace, seed uint64) algorithm { return newSwarm(c, newRand(seed, "ties")) }},
		{"dot", "dot product (Tetris)", score(func(c *cluster) func(int, *Task) float64 { return c.dotProduct })},
		{"random", "random node with enough resources",
			score(func(*cluster) func(int, *Task) float64 { return func(int, *Task) float64 { return 0 } })},
	}
}

// choose returns the contenders with the given names, or all of them if names is empty.
func choose(names string) ([]contender, error) {
	all := contenders()
	if names == "" {
		return all, nil
	}
	var chosen []contender
	for name := range strings.SplitSeq(names, ",") {
		if other, ok := strings.CutPrefix(name, cubeAlgorithm+":"); ok {
			chosen = append(chosen,
				contender{name, "Cube's " + other,
					func(c *cluster, _ *Trace, _ uint64) algorithm { return newCube(c, other) }})
			continue
		}
		found := false
		for _, k := range all {
			if k.name == name {
				chosen, found = append(chosen, k), true
			}
		}
		if !found {
			return nil, fmt.Errorf("unknown algorithm %q", name)
		}
	}
	return chosen, nil
}
