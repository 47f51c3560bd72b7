package status

import (
	"context"
	"sync/atomic"
	"time"

	"cube/fsm"
)

const (
	// resultLifetime is how long a result is reused if the state hasn't changed. Results must expire because they also
	// depend on the clock and on connections.
	resultLifetime = time.Second
	// restRatio is how long to reuse a result, as a multiple of the time it took to compute. This limits the
	// computation to 5% of a core.
	restRatio = 20
	// slowComputation is the threshold at which a computation is moved to the background. Users notice longer delays.
	slowComputation = 100 * time.Millisecond
)

// throttled caches the result of a computation whose cost grows with the cluster.
type throttled[T any] struct {
	computing chan struct{}              // semaphore held while computing
	refreshes chan func(context.Context) // refreshes queued for the run method
	latest    atomic.Pointer[timedResult[T]]
}

type timedResult[T any] struct {
	value T
	index uint64
	at    time.Time
	took  time.Duration
}

// reusable reports whether r may be used as the result for the state at index.
func (r *timedResult[T]) reusable(index uint64, mayLag bool) bool {
	age := time.Since(r.at)
	fresh := r.index == index && age < resultLifetime
	resting := mayLag && age < restRatio*r.took
	return fresh || resting
}

func newThrottled[T any]() *throttled[T] {
	return &throttled[T]{computing: make(chan struct{}, 1), refreshes: make(chan func(context.Context), 1)}
}

// get returns the result for the state at index. If mayLag is set, the result may reflect an earlier state. Calls to
// compute never overlap. The result is shared and must not be modified.
func (t *throttled[T]) get(ctx context.Context, index uint64, mayLag bool, compute func() T) (v T, err error) {
	if r := t.latest.Load(); r != nil && mayLag && len(t.computing) > 0 {
		return r.value, nil
	}
	select {
	case t.computing <- struct{}{}:
		defer func() { <-t.computing }()
	case <-ctx.Done():
		return v, ctx.Err()
	}
	if r := t.latest.Load(); r != nil && r.reusable(index, mayLag) {
		return r.value, nil
	}
	start := time.Now()
	v = compute()
	t.latest.Store(&timedResult[T]{value: v, index: index, at: time.Now(), took: time.Since(start)})
	return v, nil
}

// getWithoutDelay is like get, but if the result may lag and was slow to compute, it returns the cached result
// regardless of its age and triggers a background refresh. The context passed to compute is only canceled on shutdown.
func (t *throttled[T]) getWithoutDelay(ctx context.Context, index uint64, mayLag bool,
	compute func(context.Context) T) (T, error) {
	r := t.latest.Load()
	slow := r != nil && r.took >= slowComputation
	if !mayLag || !slow {
		// Other callers share the result, so finish computing it even if this request is canceled.
		return t.get(ctx, index, mayLag, func() T { return compute(context.WithoutCancel(ctx)) })
	}
	if !r.reusable(index, mayLag) && len(t.computing) == 0 {
		refresh := func(ctx context.Context) {
			_, _ = t.get(ctx, index, mayLag, func() T { return compute(ctx) }) // only fails during shutdown
		}
		select {
		case t.refreshes <- refresh:
		default: // Another caller has already requested a refresh.
		}
	}
	return r.value, nil
}

// run performs the background refreshes requested by getWithoutDelay until ctx is done.
func (t *throttled[T]) run(ctx context.Context) error {
	for {
		select {
		case refresh := <-t.refreshes:
			refresh(ctx)
		case <-ctx.Done():
			return nil
		}
	}
}

// isLarge reports whether computing the findings may take more than a few milliseconds. In smaller clusters, the
// findings are always up to date.
func isLarge(s *fsm.Snapshot) bool {
	const nodeCost, jobCost, limit = 50, 5, 5000 // relative to the cost of an instance
	cost := 0
	for n := range s.Nodes() {
		_, live, _ := s.NodeHeld(n.ID)
		cost += nodeCost + live
		if cost > limit {
			return true
		}
	}
	for range s.Jobs() {
		cost += jobCost
		if cost > limit {
			return true
		}
	}
	return false
}
