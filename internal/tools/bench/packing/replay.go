package packing

import (
	"container/heap"
	"context"
	"fmt"
	"syscall"
	"time"
)

// outcome is the result of a replay.
type outcome struct {
	requested, placed usage
	mean              usage // mean usage over the second half of the arrivals
	total             usage // total cluster capacity
	arrivals          int
	refused           int
	// stranded counts the tasks that were rejected even though the cluster as a whole had enough room.
	stranded  int
	missed    int // missed counts the tasks that were rejected even though a machine had enough room.
	untouched int // machines that never ran a task
	cpu       time.Duration
}

// replay asks the algorithm to place each arrival in order. Rejected tasks are dropped.
func replay(ctx context.Context, c *cluster, t *Trace, a algorithm, order []arrival) (outcome, error) {
	o := outcome{total: c.total, arrivals: len(order)}
	var ends departures
	began := cpuTime()
	for n, next := range order {
		if n%256 == 0 && ctx.Err() != nil {
			return o, ctx.Err()
		}
		for len(ends) > 0 && ends[0].end <= next.at {
			d := heap.Pop(&ends).(departure)
			a.remove(d.arrival)
			c.change(d.placement, d.task, -1)
		}
		k := &t.Tasks[next.task]
		o.requested.add(k, 1)
		s, ok := a.place(n, k)
		switch {
		case !ok:
			o.refuse(c, k)
		case !c.valid(s, k):
			return o, fmt.Errorf("arrival %d: task %s does not fit on node %d, GPUs %b", n,
				k.Name, s.machine, s.gpus)
		default:
			c.change(s, k, 1)
			o.placed.add(k, 1)
			heap.Push(&ends, departure{next.end, n, s, k})
		}
		if n >= len(order)/2 {
			o.mean.CPU += c.total.CPU - c.free.CPU
			o.mean.Memory += c.total.Memory - c.free.Memory
			o.mean.GPU += c.total.GPU - c.free.GPU
		}
	}
	o.cpu = cpuTime() - began
	half := int64(max(len(order)-len(order)/2, 1))
	o.mean = usage{o.mean.CPU / half, o.mean.Memory / half, o.mean.GPU / half}
	o.untouched = c.untouched()
	return o, nil
}

func (o *outcome) refuse(c *cluster, t *Task) {
	o.refused++
	if c.fitsInTotal(t) {
		o.stranded++
	}
	if c.anyFits(t) {
		o.missed++
	}
}

// cpuTime returns the CPU time used by this process, which is less noisy than wall-clock time on a shared machine.
func cpuTime() time.Duration {
	var u syscall.Rusage
	if syscall.Getrusage(syscall.RUSAGE_SELF, &u) != nil {
		return 0
	}
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}

// departure records when a placed task finishes.
type departure struct {
	end       float64
	arrival   int
	placement placement
	task      *Task
}

// departures is a min-heap ordered by end time.
type departures []departure

func (d departures) Len() int { return len(d) }
func (d departures) Less(i, j int) bool {
	if d[i].end != d[j].end {
		return d[i].end < d[j].end
	}
	return d[i].arrival < d[j].arrival
}
func (d departures) Swap(i, j int) { d[i], d[j] = d[j], d[i] }

// Push implements heap.Interface.
func (d *departures) Push(x any) { *d = append(*d, x.(departure)) }

// Pop implements heap.Interface.
func (d *departures) Pop() any {
	last := len(*d) - 1
	x := (*d)[last]
	*d = (*d)[:last]
	return x
}
