// Package refusal counts what a node's containers have failed to reach, until the agent reports it.
package refusal

import (
	"context"
	"math"
	"slices"
	"sync"
	"time"

	"cube/api"
	"cube/internal/lib/signal"
	"cube/internal/model"
	"cube/internal/protocol/rpc"
)

const (
	// repeatInterval is how often a refusal that keeps happening is reported. The first one is reported at once.
	repeatInterval = 10 * time.Second
	// maxTargets limits the targets of each kind for one caller. This bounds the cost of a port scan.
	maxTargets = 4
	// maxCallers is twice the size of a bridge. It is only reached if the agent doesn't collect the refusals.
	maxCallers = 2048
)

// Counter counts refusals. The zero value is ready to use, and is safe for concurrent use.
type Counter struct {
	added signal.Broadcast

	mu       sync.Mutex
	byCaller map[api.SlotName][]*targetCount
}

type targetCount struct {
	model.Refusal // Count is what has not been taken yet
	last, due     time.Time
}

func (t *targetCount) idle(now time.Time) bool { return t.Count == 0 && !now.Before(t.due) }

// Add counts n attempts, unless the caller already has too many other targets.
func (c *Counter) Add(caller api.SlotName, target model.RefusedTarget, n uint64) {
	if !target.Valid() {
		return
	}
	now := time.Now()
	c.mu.Lock()
	defer c.mu.Unlock()
	if t := c.ensure(caller, target, now); t != nil {
		if t.Count == 0 {
			c.added.Notify()
		}
		t.Count = uint32(min(uint64(t.Count)+n, math.MaxUint32))
		t.last = now
	}
}

// ensure finds or adds a targetCount. It returns nil if there is no room.
func (c *Counter) ensure(caller api.SlotName, target model.RefusedTarget, now time.Time) *targetCount {
	list, sameKind := c.byCaller[caller], 0
	for _, t := range list {
		if t.RefusedTarget == target {
			return t
		}
		if t.Kind == target.Kind && !t.idle(now) {
			sameKind++
		}
	}
	tooManyCallers := list == nil && len(c.byCaller) >= maxCallers
	if sameKind >= maxTargets || tooManyCallers {
		return nil
	}
	if c.byCaller == nil {
		c.byCaller = map[api.SlotName][]*targetCount{}
	}
	t := &targetCount{Refusal: model.Refusal{Caller: caller, RefusedTarget: target}, due: now}
	c.byCaller[caller] = append(slices.DeleteFunc(list, func(t *targetCount) bool { return t.idle(now) }), t)
	return t
}

// Await waits until refusals are due, and takes as many as fit in a report. It returns nil when ctx is done.
func (c *Counter) Await(ctx context.Context) []model.Refusal {
	for ctx.Err() == nil {
		added := c.added.Wait()
		taken, next := c.take(time.Now())
		if len(taken) > 0 {
			return taken
		}
		signal.Wait(ctx, added, next)
	}
	return nil
}

// take returns refusals if any is due, and otherwise the time at which one will be.
func (c *Counter) take(now time.Time) (taken []model.Refusal, next time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	var pending []*targetCount
	for caller, list := range c.byCaller {
		active := func(t *targetCount) bool { return !t.idle(now) }
		if !slices.ContainsFunc(list, active) {
			delete(c.byCaller, caller)
		}
		for _, t := range list {
			if t.Count > 0 {
				pending = append(pending, t)
				next = api.Earliest(next, t.due)
			}
		}
	}
	if next.After(now) {
		return nil, next
	}
	slices.SortFunc(pending, func(a, b *targetCount) int { return a.due.Compare(b.due) })
	for _, t := range pending[:min(len(pending), rpc.MaxReportRefusals)] {
		t.Age = now.Sub(t.last)
		taken = append(taken, t.Refusal)
		t.Count = 0
		t.due = now.Add(repeatInterval)
	}
	return taken, time.Time{}
}
