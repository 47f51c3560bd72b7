package routing

import (
	"context"
	"slices"
	"time"

	"cube/api"
	"cube/fsm"
	"cube/internal/lib/signal"
	"cube/internal/model"
	"cube/internal/protocol/rpc"
)

// follower is the state that the cache keeps for a node between calls, so that unchanged names cost almost nothing.
type follower struct {
	location
	edge    bool
	views   map[string]*view
	invalid []*view // oldest first

	call      *Call // nil between calls
	calls     uint64
	idleSince time.Time
	restUntil time.Time // see charge
	pacedAt   time.Time // see Call.Pace
	pace      time.Duration
	invalidAt time.Time // when invalid was last empty
	losing    bool      // the node has an endpoint as healthy that no longer is
}

func (f *follower) wake() {
	if f.call != nil {
		select {
		case f.call.changed <- struct{}{}:
		default:
		}
	}
}

// noteLostEndpoint records that one of the node's healthy endpoints is gone.
func (f *follower) noteLostEndpoint() {
	f.losing = true
	if f.call != nil {
		select {
		case f.call.turnMoved <- struct{}{}:
		default:
		}
	}
}

// Call is a node's request for changes. It must only be used by one goroutine.
type Call struct {
	cache     *Cache
	follower  *follower
	changed   chan struct{}
	turnMoved chan struct{} // signaled when the call's turn has moved forward
	urgent    bool          // the node is waiting for its first response about a name
	gather    time.Duration
}

// Begin starts a call, which the caller must Close. If the node already has a call in progress, the older call fails
// with CodeBusy.
func (c *Cache) Begin(node string) *Call {
	c.mu.Lock()
	defer c.mu.Unlock()
	f := c.followers[node]
	if f == nil {
		f = &follower{views: map[string]*view{}}
		c.followers[node] = f
		c.joined.Notify()
	}
	f.wake()
	f.call = &Call{cache: c, follower: f, changed: make(chan struct{}, 1), turnMoved: make(chan struct{}, 1)}
	return f.call
}

// Close ends the call.
func (c *Call) Close() {
	c.cache.mu.Lock()
	defer c.cache.mu.Unlock()
	if f := c.follower; f.call == c {
		f.call = nil
		f.idleSince = time.Now()
	}
}

// Changed returns a channel that is signaled when the node changes or when Changes may have new results.
func (c *Call) Changed() <-chan struct{} { return c.changed }

// Pace delays the node's next changes for d, unless the node subscribes to a new name. The loss of a healthy
// endpoint only waits for a tenth of d.
func (c *Call) Pace(d time.Duration) {
	c.cache.mu.Lock()
	defer c.cache.mu.Unlock()
	c.follower.pacedAt, c.follower.pace = time.Now(), d
}

// Gather makes each change wait for up to d, so that the instances of one job arrive in one update. Neither new names
// nor the loss of a healthy endpoint wait.
func (c *Call) Gather(d time.Duration) { c.gather = d }

// inTurn waits until the time returned by the turn callback, and then calls the work callback. Both callbacks run with
// the cache locked.
func (c *Call) inTurn(ctx context.Context, turn func() time.Time, work func()) error {
	c.cache.mu.Lock()
	defer c.cache.mu.Unlock()
	for at := turn(); time.Now().Before(at) && ctx.Err() == nil; at = api.Earliest(at, turn()) {
		c.cache.mu.Unlock()
		signal.Wait(ctx, c.turnMoved, at)
		c.cache.mu.Lock()
	}
	if ctx.Err() != nil {
		return ctx.Err()
	}
	if c.follower.call != c {
		return api.Errorf(api.CodeBusy, "the node has sent a newer request")
	}
	work()
	return nil
}

// Subscribe replaces the names that the node follows. The caller must limit the number of names. If a name appears
// twice, the first entry is used.
func (c *Call) Subscribe(ctx context.Context, names []rpc.FollowedName) error {
	f := c.follower
	return c.inTurn(ctx, f.throttledUntil, func() {
		f.calls++
		cost := costPerCall + time.Duration(len(names))*costPerName
		for _, n := range names {
			v := f.views[n.Name]
			if v == nil {
				v = c.cache.addView(f, n.Name)
				cost += costPerView
			}
			if v.call != f.calls && v.version != n.Version {
				v.version = n.Version
				v.invalidate()
			}
			v.call = f.calls
			c.urgent = c.urgent || v.version == 0
		}
		for _, v := range f.views {
			if v.call != f.calls {
				c.cache.dropView(v)
			}
		}
		f.invalid = slices.DeleteFunc(f.invalid, func(v *view) bool { return v.call != f.calls })
		f.charge(cost)
	})
}

// Changes returns the services that differ from the node's current versions, and the snapshot that they were derived
// from. It blocks while the node is throttled, but does not wait for changes.
func (c *Call) Changes(ctx context.Context, node *api.Node, edge bool) (services []*model.Service,
	snapshot *fsm.Snapshot, err error) {
	f, arrival := c.follower, c.cache.machine.Snapshot()
	epoch, index := arrival.Epoch(), arrival.Index()
	err = c.inTurn(ctx, c.turn, func() {
		// Calls that have queued up share one sync, because it waits for the state machine with the cache locked.
		if has := c.cache.snapshot; has == nil || has.Epoch() != epoch || has.Index() < index {
			c.cache.sync()
		}
		snapshot = c.cache.snapshot
		if at := locationOf(node); at != f.location || edge != f.edge {
			f.location = at
			f.edge = edge
			for _, v := range f.views {
				v.invalidate()
			}
		}
		if len(f.invalid) > 0 {
			services = c.cache.renderInvalid(f)
		}
	})
	return services, snapshot, err
}

func (c *Call) turn() time.Time {
	f := c.follower
	latest := func(times ...time.Time) time.Time { return slices.MaxFunc(times, time.Time.Compare) }
	switch {
	case c.urgent || len(f.invalid) == 0:
		return f.throttledUntil()
	case f.losing:
		return latest(f.throttledUntil(), f.pacedAt.Add(f.pace/10))
	}
	return latest(f.throttledUntil(), f.pacedAt.Add(f.pace), f.invalidAt.Add(c.gather))
}

func (c *Cache) renderInvalid(f *follower) (changed []*model.Service) {
	var total time.Duration
	done := 0
	for ; done < len(f.invalid) && total < maxAnswerCost; done++ {
		v := f.invalid[done]
		s, cost := c.render(v)
		total += cost
		s.Version = versionOf(s)
		if s.Version != v.version {
			v.version = s.Version
			changed = append(changed, s)
		}
	}
	f.invalid = slices.Delete(f.invalid, 0, done)
	if len(f.invalid) > 0 {
		f.wake()
	} else {
		f.losing = false
	}
	f.charge(total)
	return changed
}
