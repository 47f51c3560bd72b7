package runner

import (
	"container/heap"
	"time"

	"cube/api"
	"cube/client/core/instance"
)

// allocTimer records when an allocation is next due to be checked.
type allocTimer struct {
	at time.Time
	id api.ID
}

// timerHeap is a min-heap of timers ordered by deadline. Stale timers are not removed because firing them is harmless.
type timerHeap []allocTimer

func (h timerHeap) Len() int { return len(h) }

func (h timerHeap) Less(i, j int) bool { return h[i].at.Before(h[j].at) }

func (h timerHeap) Swap(i, j int) { h[i], h[j] = h[j], h[i] }

func (h *timerHeap) Push(x any) { *h = append(*h, x.(allocTimer)) }

func (h *timerHeap) Pop() any {
	old := *h
	last := old[len(old)-1]
	*h = old[:len(old)-1]
	return last
}

// wait returns the time until the next timer fires, or one hour if the heap is empty.
func (h timerHeap) wait(now time.Time) time.Duration {
	if len(h) == 0 {
		return time.Hour
	}
	return max(0, h[0].at.Sub(now))
}

// fireTimers sends Tick to all allocations with expired timers.
func (r *Loop) fireTimers() {
	now := time.Now()
	for len(r.timers) > 0 && !r.timers[0].at.After(now) {
		id := heap.Pop(&r.timers).(allocTimer).id
		if a := r.allocs[id]; a != nil && !a.Wake().After(now) {
			note(a, instance.TimerSet{})
			r.StepIfChanged(a, instance.Tick{})
		}
	}
}

// WakeAt sets the allocation's timer unless it is already set to fire earlier. A zero time is ignored.
func (r *Loop) WakeAt(a *instance.Allocation, at time.Time) {
	if at.IsZero() {
		return
	}
	// Give every timer a monotonic reading. A jump of the wall clock would otherwise break the order of the heap.
	now := time.Now()
	at = now.Add(at.Sub(now))
	if !a.Wake().IsZero() && !at.Before(a.Wake()) {
		return
	}
	note(a, instance.TimerSet{At: at})
	heap.Push(&r.timers, allocTimer{at, a.ID()})
}
