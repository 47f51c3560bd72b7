package table

import (
	"context"
	"errors"
	"math/rand/v2"
	"time"

	"cube/api"
	"cube/internal/model"
)

const (
	// maxWaiting caps the number of queued requests while a service has no instances, to bound memory usage. It covers
	// ten seconds at 500 requests per second.
	maxWaiting = 5000
	// retryPause is how long Pick waits for a new instance before it falls back to an instance that was already tried.
	retryPause = 250 * time.Millisecond
	// datacenterMargin is how many more requests an instance must have in flight before one in another datacenter takes
	// over. Traffic between datacenters is slow and may cost money, so light traffic stays nearby.
	datacenterMargin = 8
)

// ErrNoInstance means that no instance became available in time.
var ErrNoInstance = errors.New("no healthy instance")

// Request holds the criteria for picking a backend.
type Request struct {
	Port     string     // port label
	Sticky   api.ID     // preferred instance, used as long as it is healthy and reachable
	Canary   *float64   // see api.Route.Canary
	Local    bool       // prefer instances on this node, unless they are busier than others
	Lost     bool       // accept a model.EndpointLost
	Tried    []*Backend // backends on which this request has already failed
	Deadline time.Time  // how long to wait for an instance; if zero, Pick never waits
}

// Pick chooses a backend. The caller must call its Release method. If the only candidates have already been tried, Pick
// returns one of them after a pause. It fails with ErrNoInstance, ErrNotFound, ErrOverloaded or ctx.Err().
func (s *Service) Pick(ctx context.Context, r Request) (*Backend, error) {
	if b := s.choose(&r); b != nil {
		return b, nil
	}
	defer s.waiting.Add(-1)
	if s.waiting.Add(1) > maxWaiting {
		return nil, ErrOverloaded
	}
	timeout := time.After(time.Until(r.Deadline))
	paused := time.After(retryPause)
	for {
		changed := s.changed.Wait()
		if b := s.choose(&r); b != nil {
			return b, nil
		}
		if s.Spec().Missing {
			return nil, ErrNotFound
		}
		select {
		case <-changed:
		case <-paused:
			r.Tried = nil
		case <-timeout:
			return nil, ErrNoInstance
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
}

// choose returns a nearby backend, unless one that is further away is less busy. It returns nil if there is no
// candidate.
func (s *Service) choose(r *Request) *Backend {
	now := time.Now()
	wantCanary := r.Canary != nil && rand.Float64()*100 < *r.Canary
	s.mu.Lock()
	defer s.mu.Unlock()
	within := func(reach model.Distance) *Backend {
		const maxCandidates = 32
		candidates := bestRanked(make([]*Backend, 0, maxCandidates), s.backends[r.Port], r, wantCanary, reach, now)
		return lessBusy(candidates, now)
	}
	reach := model.SameDatacenter
	if r.Local {
		reach = model.SameNode
	}
	b := within(reach)
	if b == nil {
		return nil
	}
	for reach++; reach <= model.OtherDatacenter; reach++ {
		load := b.active.Load()
		if reach == model.OtherDatacenter {
			load -= datacenterMargin
		}
		if load <= 0 {
			break
		}
		if other := within(reach); other.distance == reach && other.active.Load() < load {
			b = other
		}
	}
	b.active.Add(1)
	s.active.Add(1)
	return b
}

// lessBusy picks two backends at random and returns the less busy one (Mitzenmacher, "The Power of Two Choices in
// Randomized Load Balancing"). It returns nil if there are none.
func lessBusy(backends []*Backend, now time.Time) *Backend {
	if len(backends) == 0 {
		return nil
	}
	b := draw(backends, now)
	if other := draw(backends, now); other.active.Load() < b.active.Load() {
		return other
	}
	return b
}

// draw returns a random backend. To send less traffic to backends in slow start, it may reject such a backend and pick
// again, up to three times.
func draw(backends []*Backend, now time.Time) *Backend {
	for attempt := 0; ; attempt++ {
		b := backends[rand.IntN(len(backends))]
		if attempt == 3 {
			return b
		}
		if b.healthyAt.IsZero() || now.Sub(b.healthyAt) > rand.N(model.SlowStart) {
			return b
		}
	}
}
