package runner

import (
	"slices"

	"cube/api"
	"cube/client/core/instance"
	"cube/internal/lib/share"
)

// maxStops limits the number of concurrent stops and removals per driver. It is set high so that a few slow calls don't
// block the rest.
const maxStops = 64

// Gate limits concurrency for one kind of operation, and queues the requests that exceed their namespace's share; see
// share.Soft. It doesn't use a share.Pool, because the runner must not block.
type Gate[T any] struct {
	Limit    int
	inFlight int
	shares   []*gateShare[T] // stays short because idle shares are dropped whenever a share is added
}

// gateShare tracks one namespace's use of a gate.
type gateShare[T any] struct {
	namespace api.Root
	inFlight  int
	queue     []T
}

func (g *Gate[T]) shareOf(job string) *gateShare[T] {
	namespace := api.RootNamespaceOf(job)
	for _, s := range g.shares {
		if s.namespace == namespace {
			return s
		}
	}
	s := &gateShare[T]{namespace: namespace}
	g.shares = append(slices.DeleteFunc(g.shares, (*gateShare[T]).idle), s)
	return s
}

func (s *gateShare[T]) idle() bool { return s.inFlight == 0 && len(s.queue) == 0 }

func (g *Gate[T]) hasRoom(s *gateShare[T]) bool {
	allows := share.Soft(int64(g.Limit))
	return allows(int64(s.inFlight), int64(g.inFlight), 1)
}

// Take begins an operation if the job's namespace has room, in which case the caller must call Leave when it is done.
func (g *Gate[T]) Take(job string) bool {
	s := g.shareOf(job)
	if !g.hasRoom(s) {
		return false
	}
	s.inFlight++
	g.inFlight++
	return true
}

// Leave ends an operation that Take has begun.
func (g *Gate[T]) Leave(job string) {
	g.shareOf(job).inFlight--
	g.inFlight--
}

// Enqueue queues a request for which Take had no room.
func (g *Gate[T]) Enqueue(job string, request T) {
	s := g.shareOf(job)
	s.queue = append(s.queue, request)
}

// Dequeue removes a request of the namespace with the fewest operations in flight. ok is false if none can proceed.
func (g *Gate[T]) Dequeue() (request T, ok bool) {
	var best *gateShare[T]
	for _, s := range g.shares {
		if len(s.queue) == 0 || !g.hasRoom(s) {
			continue
		}
		if best == nil || s.inFlight < best.inFlight {
			best = s
		}
	}
	if best == nil {
		return request, false
	}
	request = best.queue[0]
	best.queue = best.queue[1:]
	return request, true
}

// gate returns the gate for the given operation. Starts use a separate gate so that they aren't blocked by slow stops.
func (d *managedDriver) gate(do instance.Op) *Gate[api.ID] {
	if do == instance.OpStart {
		return &d.starts
	}
	return &d.stops
}

// enter is like g.Take, but queues the allocation if there is no room for m, which is a or one of its hooks.
func enter(g *Gate[api.ID], a, m *instance.Allocation) bool {
	if g.Take(a.Job()) {
		return true
	}
	if !m.Queued() {
		note(a, instance.Queued{Ref: m.Ref()})
		g.Enqueue(a.Job(), a.ID())
	}
	return false
}

// wakeQueued dequeues one allocation from each gate that has spare capacity and marks it dirty. It reports whether any
// allocations were dequeued. A dequeued allocation may no longer need the gate, which leaves room for the next one. The
// caller must therefore process the dirty allocations and call wakeQueued again until it returns false.
func (r *Loop) wakeQueued() bool {
	woken := false
	for _, d := range r.drivers {
		woken = r.wakeNext(&d.starts) || woken
		woken = r.wakeNext(&d.stops) || woken
	}
	return woken
}

func (r *Loop) wakeNext(g *Gate[api.ID]) (woken bool) {
	id, ok := g.Dequeue()
	if !ok {
		return false
	}
	if a := r.allocs[id]; a != nil {
		note(a, instance.Dequeued{})
		r.MarkDirty(a)
	}
	return true
}
