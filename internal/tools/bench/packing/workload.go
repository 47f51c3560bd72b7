package packing

import (
	"math"
	"math/rand/v2"
)

// newRand returns a random number generator. The same seed and purpose always produce the same sequence.
func newRand(seed uint64, purpose string) *rand.Rand {
	h := uint64(14695981039346656037)
	for i := range len(purpose) {
		h = (h ^ uint64(purpose[i])) * 1099511628211
	}
	return rand.New(rand.NewPCG(seed, h))
}

// arrival is a task that has to be placed.
type arrival struct {
	task    int     // index in Trace.tasks
	at, end float64 // The arrival and end times are in seconds. The end time is +Inf if the task never finishes.
}

const (
	// pressure is the ratio of total demand to cluster capacity. The value matches the FGD paper and is high enough to
	// force every algorithm to reject some tasks.
	pressure = 1.3
	// turnover is the cumulative demand in a run with departures, as a multiple of cluster capacity.
	turnover = 4
)

// arrivals returns the trace's tasks in creation order. It pads the list with randomly sampled tasks until demand
// reaches the given multiple of the cluster's GPU capacity, or CPU capacity if there are no GPUs.
func arrivals(t *Trace, multiple float64, seed uint64) []arrival {
	total, request := t.bottleneck()
	all := int64(0)
	for i := range t.Tasks {
		all += request(&t.Tasks[i])
	}
	if all == 0 {
		return nil
	}
	draw := newRand(seed, "arrivals")
	var order []arrival
	for sum := int64(0); float64(sum) < multiple*float64(total); {
		i := len(order)
		if i >= len(t.Tasks) {
			i = draw.IntN(len(t.Tasks))
		}
		order = append(order, arrival{task: i, end: math.Inf(1)})
		sum += request(&t.Tasks[i])
	}
	return order
}

// bottleneck returns the total capacity of the cluster's limiting resource, and a function that returns a task's
// request for that resource.
func (t *Trace) bottleneck() (total int64, request func(*Task) int64) {
	c := newCluster(t.Machines)
	for i := range t.Tasks {
		if t.Tasks[i].GPUs > 0 && c.total.GPU > 0 {
			return c.total.GPU, (*Task).gpu
		}
	}
	return c.total.CPU, func(t *Task) int64 { return t.CPU }
}

// withLifetimes returns a workload in which each task runs for as long as it did in the trace. The trace's own arrival
// rate is too low to fill the cluster, so tasks arrive at a fixed interval instead. The interval is chosen so that, at
// the end of the run, the ratio of demand to cluster capacity equals the pressure constant.
func withLifetimes(t *Trace, seed uint64) []arrival {
	order := arrivals(t, turnover, seed)
	total, request := t.bottleneck()
	present := func(interval float64) float64 {
		sum := int64(0)
		for i, a := range order {
			if t.Tasks[a.task].duration() > float64(len(order)-i)*interval {
				sum += request(&t.Tasks[a.task])
			}
		}
		return float64(sum)
	}
	low, high := 0.0, 1e9
	for range 100 {
		if middle := (low + high) / 2; present(middle) > pressure*float64(total) {
			low = middle
		} else {
			high = middle
		}
	}
	for i := range order {
		order[i].at = float64(i) * high
		order[i].end = order[i].at + t.Tasks[order[i].task].duration()
	}
	return order
}

// duration returns how long the task runs, or +Inf if unknown.
func (t *Task) duration() float64 { return max(t.Deleted-t.Created, 0) }
