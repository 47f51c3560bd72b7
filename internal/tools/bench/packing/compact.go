package packing

import (
	"context"
	"fmt"
	"slices"
)

// maxCopies is the largest cluster size that compaction tries, as a multiple of the original node count.
const maxCopies = 4

// cell returns several shuffled copies of the node list, concatenated, so that any prefix can serve as a cluster. The
// cluster can thus grow beyond its original size, as in Borg's evaluation (Verma et al., "Large-scale cluster
// management at Google with Borg", EuroSys 2015, section 5.1). This makes it possible to measure workloads that do not
// quite fit on the original nodes.
func cell(machines []Machine, seed uint64) []Machine {
	mix := newRand(seed, "compaction")
	var all []Machine
	for copies := range maxCopies {
		for _, i := range mix.Perm(len(machines)) {
			m := machines[i]
			m.Name = fmt.Sprintf("%s-%d", m.Name, copies)
			all = append(all, m)
		}
	}
	return all
}

// compact returns the minimum number of nodes the algorithm needs to place every task in the trace. Tasks arrive in
// creation order and never finish. The search starts from the caller's initial guess and returns 0 if the tasks do not
// fit at any size.
//
// Adding a node can change every later placement, so the tasks may fit on a smaller cluster but not on a larger one. A
// binary search alone could miss such sizes, so we try a few smaller sizes afterward and resume the search if any of
// them works.
func compact(ctx context.Context, t *Trace, build builder, seed uint64, guess int) (int, error) {
	nodes := cell(t.Machines, seed)
	fits := func(n int) (bool, error) {
		if n <= 0 || n > len(nodes) {
			return false, nil
		}
		return fitsAll(ctx, t, nodes[:n], build, seed)
	}
	low, high := 0, 0 // low is the largest size known to fail, and high is the smallest known to work.
	for step, n := max(guess/50, 1), guess; ; step *= 2 {
		ok, err := fits(n)
		switch {
		case err != nil:
			return 0, err
		case ok:
			high = n
		default:
			low = n
		}
		hasLowerBound := low > 0 || high == 1
		if high > 0 && hasLowerBound {
			break
		}
		if low >= len(nodes) {
			return 0, nil
		}
		if ok {
			n = max(n-step, 1)
		} else {
			n = min(n+step, len(nodes))
		}
	}
	for {
		for high-low > 1 {
			middle := (low + high) / 2
			ok, err := fits(middle)
			if err != nil {
				return 0, err
			}
			if ok {
				high = middle
			} else {
				low = middle
			}
		}
		smaller, err := probeSmaller(high, fits)
		if err != nil || smaller == 0 {
			return high, err
		}
		low, high = smaller-max(high/100, 1), smaller
	}
}

// probeSmaller tries reducing size by 0.5, 1 and 2 percent. It returns a size at which the tasks fit, or 0 if there is
// none.
func probeSmaller(size int, fits func(int) (bool, error)) (int, error) {
	for _, part := range []int{200, 100, 50} {
		n := size - 1 - max(size/part, 1)
		if ok, err := fits(n); ok || err != nil {
			return n, err
		}
	}
	return 0, nil
}

// fitsAll reports whether the algorithm can place every task on the given nodes.
func fitsAll(ctx context.Context, t *Trace, nodes []Machine, build builder, seed uint64) (bool, error) {
	c := newCluster(nodes)
	a := build(c, t, seed)
	for n := range t.Tasks {
		if n%256 == 0 && ctx.Err() != nil {
			return false, ctx.Err()
		}
		k := &t.Tasks[n]
		s, ok := a.place(n, k)
		if !ok {
			return false, nil
		}
		if !c.valid(s, k) {
			return false, fmt.Errorf("task %s does not fit on node %d, GPUs %b",
				k.Name, s.machine, s.gpus)
		}
		c.change(s, k, 1)
	}
	return true, nil
}

// lowerBound returns the smallest number of nodes with enough total capacity for all tasks. No algorithm can use fewer.
func lowerBound(t *Trace, seed uint64) int {
	var requested, have usage
	for i := range t.Tasks {
		requested.add(&t.Tasks[i], 1)
	}
	nodes := cell(t.Machines, seed)
	for i := range nodes {
		m := &nodes[i]
		have.CPU += m.CPU
		have.Memory += m.Memory
		have.GPU += int64(m.GPUs) * wholeGPU
		if have.CPU >= requested.CPU && have.Memory >= requested.Memory && have.GPU >= requested.GPU {
			return i + 1
		}
	}
	return len(nodes)
}

// percentile returns the p-quantile of values, where p is between 0 and 1.
func percentile(values []int, p float64) int {
	sorted := slices.Sorted(slices.Values(values))
	return sorted[min(int(p*float64(len(sorted))), len(sorted)-1)]
}
