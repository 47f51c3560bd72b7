package table

import (
	"context"
	"slices"
	"time"

	"cube/api"
	"cube/internal/model"
)

// setState records the instance's health. A previously healthy instance remains usable as a last resort, so that a
// broken check doesn't take the service down. A port with on_unhealthy = "close" has no such fallback.
func (b *Backend) setState(state model.EndpointState, port api.ServicePort, now time.Time) {
	switch {
	case state == model.EndpointUnhealthy:
		b.unhealthy.fire()
		b.usable = b.usable && !port.CloseUnhealthy
	case !b.usable || b.state == model.EndpointUnhealthy:
		b.usable = true
		b.healthyAt = now
		b.unhealthy = newEvent()
		b.ejectedUntil = time.Time{}
	}
	b.state = state
}

// Unhealthy returns a context that is canceled when the instance becomes unhealthy.
func (b *Backend) Unhealthy() context.Context {
	b.service.mu.Lock()
	defer b.service.mu.Unlock()
	return b.unhealthy.Context
}

// Usable reports whether Pick has any instance to choose from for the port with the given label, lost ones aside.
func (s *Service) Usable(port string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.ContainsFunc(s.backends[port], func(b *Backend) bool { return b.usable && !b.state.Lost() })
}
