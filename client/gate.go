package client

import (
	"slices"

	"cube/api"
	"cube/client/instance"
)

// maxStops limits the number of concurrent stops and removals per driver. It is set high so that a few slow calls don't
// block the rest.
const maxStops = 64

// gate limits concurrency for one kind of operation. Once the limit is reached, further allocations are queued.
// However, each namespace can always use an eighth of the limit, so that slow operations in one namespace don't block
// the others.
type gate struct {
	limit    int
	inFlight int
	shares   []*gateShare // stays short because idle shares are dropped whenever a share is added
}

// gateShare tracks one namespace's use of a gate.
type gateShare struct {
	namespace string
	inFlight  int
	queue     []api.ID
}

func (g *gate) shareOf(job string) *gateShare {
	namespace := api.NamespaceOf(job)
	for _, s := range g.shares {
		if s.namespace == namespace {
			return s
		}
	}
	s := &gateShare{namespace: namespace}
	g.shares = append(slices.DeleteFunc(g.shares, (*gateShare).idle), s)
	return s
}

func (s *gateShare) idle() bool { return s.inFlight == 0 && len(s.queue) == 0 }

func (g *gate) hasRoom(s *gateShare) bool {
	return g.inFlight < g.limit || s.inFlight < max(1, g.limit/8)
}

// next returns the waiting namespace with the fewest operations in flight, or nil if none can proceed.
func (g *gate) next() (best *gateShare) {
	for _, s := range g.shares {
		if len(s.queue) > 0 && g.hasRoom(s) && (best == nil || s.inFlight < best.inFlight) {
			best = s
		}
	}
	return best
}

// gate returns the gate for the given operation. Starts use a separate gate so that they aren't blocked by slow stops.
func (d *managedDriver) gate(do instance.Op) *gate {
	if do == instance.OpStart {
		return &d.starts
	}
	return &d.stops
}

// enter reports whether the allocation may begin its operation. If so, the caller must call g.leave when the operation
// is done. Otherwise, the allocation is queued.
func (g *gate) enter(a *instance.Allocation) bool {
	s := g.shareOf(a.Job)
	if g.hasRoom(s) {
		s.inFlight++
		g.inFlight++
		return true
	}
	if !a.Queued {
		a.Queued = true
		s.queue = append(s.queue, a.ID)
	}
	return false
}

func (g *gate) leave(job string) {
	g.shareOf(job).inFlight--
	g.inFlight--
}

// wakeQueued dequeues one allocation from each gate that has spare capacity and marks it dirty. It reports whether any
// allocations were dequeued. A dequeued allocation may no longer need the gate, which leaves room for the next one. The
// caller must therefore process the dirty allocations and call wakeQueued again until it returns false.
func (r *runner) wakeQueued() bool {
	woken := r.wakeNext(&r.migrations)
	for _, d := range r.drivers {
		woken = r.wakeNext(&d.starts) || woken
		woken = r.wakeNext(&d.stops) || woken
	}
	return woken
}

func (r *runner) wakeNext(g *gate) (woken bool) {
	s := g.next()
	if s == nil {
		return false
	}
	id := s.queue[0]
	s.queue = s.queue[1:]
	if a := r.allocs[id]; a != nil {
		a.Queued = false
		for i := range a.Hooks {
			a.Hooks[i].Queued = false
		}
		r.markDirty(a)
	}
	return true
}
