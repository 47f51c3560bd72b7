package table

import (
	"context"
	"net/netip"
	"sync/atomic"
	"time"

	"cube/api"
	"cube/internal/model"
)

// Backend represents a single port on an instance.
type Backend struct {
	ID   api.ID
	Addr netip.AddrPort

	label       string // of the port
	ipOptions   func(api.ID) string
	service     *Service
	active      atomic.Int64
	version     atomic.Uint64
	unprotected atomic.Bool // see model.Endpoint
	removed     event
	abandoned   event

	// The fields below are guarded by service.mu.
	state         model.EndpointState
	distance      model.Distance
	canary        bool
	usable        bool      // false if the instance is unhealthy and can't be used even as a last resort
	healthyAt     time.Time // when the slow start period began
	unhealthy     event
	removedOrLost event
	ejection      time.Duration
	ejectedUntil  time.Time
}

// event is a one-time notification. It is implemented as a context so that callers can wait without a goroutine.
type event struct {
	context.Context
	fire context.CancelFunc
}

func newEvent() event {
	ctx, cancel := context.WithCancel(context.Background())
	return event{ctx, cancel}
}

func (b *Backend) update(e model.Endpoint, port api.ServicePort, now time.Time) {
	b.unprotected.Store(e.Unprotected)
	if e.State.Lost() {
		b.removedOrLost.fire()
	} else if b.state.Lost() {
		b.removedOrLost = newEvent()
	}
	b.setState(e.State, port, now)
	b.distance = e.Distance
	b.canary = e.Canary
	b.version.Store(e.Version)
}

func (b *Backend) remove() {
	b.removed.fire()
	b.removedOrLost.fire()
	if b.state == model.EndpointLostWriter {
		b.abandoned.fire()
	}
}

// Version returns the version of the instance's job. An update in place changes it.
func (b *Backend) Version() uint64 { return b.version.Load() }

// Release releases a backend that was returned by Service.Pick.
func (b *Backend) Release() {
	b.active.Add(-1)
	b.service.active.Add(-1)
}

// Removed returns a context that is canceled when the backend is removed from the table. The caller should then close
// its idle connections to the backend, because a stopping instance waits for them to close.
func (b *Backend) Removed() context.Context { return b.removed.Context }

// RemovedOrLost returns a context that is canceled when the backend is removed or lost. Its machine may then be dead.
func (b *Backend) RemovedOrLost() context.Context {
	b.service.mu.Lock()
	defer b.service.mu.Unlock()
	return b.removedOrLost.Context
}

// Abandoned returns a context that is canceled when a model.EndpointLostWriter is removed. No agent is there to stop
// the instance, so the caller must end its connections.
func (b *Backend) Abandoned() context.Context { return b.abandoned.Context }
