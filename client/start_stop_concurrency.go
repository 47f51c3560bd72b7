package client

import "cube/api"

// maxStops limits the number of concurrent stops and removals per driver. It is set high so that a few slow calls don't
// block the rest.
const maxStops = 64

// gate limits concurrency for one kind of operation. Once the limit is reached, further allocations are queued.
type gate struct {
	limit    int
	inFlight int
	queue    []api.ID
}

// gate returns the gate for the given operation. Starts use a separate gate so that they aren't blocked by slow stops.
func (d *managedDriver) gate(do op) *gate {
	if do == opStart {
		return &d.starts
	}
	return &d.stops
}

// enter reports whether the allocation may begin its operation. If so, the caller must call g.leave when the operation
// is done. Otherwise, the allocation is queued.
func (g *gate) enter(a *allocation) bool {
	if g.inFlight < g.limit {
		g.inFlight++
		return true
	}
	if !a.queued {
		a.queued = true
		g.queue = append(g.queue, a.ID)
	}
	return false
}

func (g *gate) leave() { g.inFlight-- }

// wakeQueued dequeues one allocation from each gate that has spare capacity and marks it dirty. It reports whether any
// allocations were dequeued. A dequeued allocation may no longer need the gate, which leaves room for the next one. The
// caller must therefore process the dirty allocations and call wakeQueued again until it returns false.
func (r *runner) wakeQueued() bool {
	gates := []*gate{&r.migrations}
	for _, d := range r.drivers {
		gates = append(gates, &d.starts, &d.stops)
	}
	woken := false
	for _, g := range gates {
		if g.inFlight >= g.limit || len(g.queue) == 0 {
			continue
		}
		id := g.queue[0]
		g.queue = g.queue[1:]
		if a := r.allocs[id]; a != nil {
			a.queued = false
			for i := range a.Hooks {
				a.Hooks[i].queued = false
			}
			r.markDirty(a)
		}
		woken = true
	}
	return woken
}
