package share

import (
	"context"
	"slices"
	"sync"

	"cube/api"
)

// Pool is shared among holders such as callers or volumes.
type Pool = PoolOf[string]

// ByRoot is shared among namespaces. Previews use their parent's share, or a branch could multiply it.
type ByRoot = PoolOf[api.Root]

// PoolOf counts the units that each holder has taken. The zero value is ready to use, and is safe for concurrent use.
type PoolOf[H comparable] struct {
	mu      sync.Mutex // guards the fields below
	total   int64
	held    map[H]int64
	waiting map[H][]*waiter // oldest first; no list is empty
	turns   uint64          // the number of turns given out
}

type waiter struct {
	rule    Rule
	turn    uint64 // its place in the line of holders
	granted chan struct{}
}

// Take takes n units if the rule allows it, in which case the caller must release them. It never blocks.
func (p *PoolOf[H]) Take(holder H, n int64, rule Rule) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if !rule(p.held[holder], p.total, n) {
		return false
	}
	p.add(holder, n)
	return true
}

// Wait blocks until it has taken one unit, or returns ctx.Err(). A free unit goes to the waiting holder that has the
// fewest. Holders that have the same number take turns.
func (p *PoolOf[H]) Wait(ctx context.Context, holder H, rule Rule) error {
	if p.Take(holder, 1, rule) {
		return nil
	}
	w := p.enqueue(holder, rule)
	select {
	case <-w.granted:
		return nil
	case <-ctx.Done():
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	i := slices.Index(p.waiting[holder], w)
	if i < 0 { // The unit was granted at the same moment.
		return nil
	}
	p.dequeue(holder, i)
	return ctx.Err()
}

// Release returns n units.
func (p *PoolOf[H]) Release(holder H, n int64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.add(holder, -n)
	p.grant()
}

// Total returns the units that all holders have together.
func (p *PoolOf[H]) Total() int64 {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.total
}

func (p *PoolOf[H]) add(holder H, n int64) {
	if p.held == nil {
		p.held = map[H]int64{}
	}
	p.total += n
	p.held[holder] += n
	if p.held[holder] == 0 {
		delete(p.held, holder)
	}
}

func (p *PoolOf[H]) enqueue(holder H, rule Rule) *waiter {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.waiting == nil {
		p.waiting = map[H][]*waiter{}
	}
	p.turns++
	w := &waiter{rule: rule, turn: p.turns, granted: make(chan struct{})}
	p.waiting[holder] = append(p.waiting[holder], w)
	p.grant() // A unit may have been released since Take failed.
	return w
}

func (p *PoolOf[H]) dequeue(holder H, i int) {
	p.waiting[holder] = slices.Delete(p.waiting[holder], i, i+1)
	if len(p.waiting[holder]) == 0 {
		delete(p.waiting, holder)
	}
}

// grant gives a unit to every waiter that may have one.
func (p *PoolOf[H]) grant() {
	for holder, w := p.next(); w != nil; holder, w = p.next() {
		p.add(holder, 1)
		p.dequeue(holder, 0)
		close(w.granted)
		if rest := p.waiting[holder]; len(rest) > 0 {
			p.turns++
			rest[0].turn = p.turns
		}
	}
}

// next returns the waiter to serve, or nil if none may have a unit.
func (p *PoolOf[H]) next() (holder H, best *waiter) {
	var fewest int64
	for name, queue := range p.waiting {
		own, w := p.held[name], queue[0]
		if !w.rule(own, p.total, 1) {
			continue
		}
		winsTie := best != nil && own == fewest && w.turn < best.turn
		if best == nil || own < fewest || winsTie {
			holder, best = name, w
			fewest = own
		}
	}
	return holder, best
}
