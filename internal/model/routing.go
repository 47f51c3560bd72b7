package model

import (
	"cube/api"
)

// CountEndpoint counts an instance.
func CountEndpoint(c *api.EndpointCounts, row *AllocationRow) {
	if row.Wanted() {
		c.Total++
	}
	state, listed := row.EndpointState()
	if !listed || row.Standby() {
		return
	}
	switch {
	case state == EndpointHealthy:
		c.Healthy++
	case state == EndpointDisconnected:
		c.Disconnected++
	default:
		c.Unhealthy++
	}
}

// RoutingState says how the traffic to a running instance differs from what its health implies.
type RoutingState uint8

const (
	RoutingByHealth RoutingState = iota
	// The instance passes its checks but has not run for min_healthy_time. It gets traffic if no instance is healthy.
	RoutingEarly
	// The instance doesn't pass a routing-only check. Only its own name leads to it.
	RoutingStandby
)

// RoutingOf returns r if p is PhaseRunning, and RoutingByHealth otherwise.
func RoutingOf(p api.Phase, r RoutingState) RoutingState {
	if p != api.PhaseRunning || r > RoutingStandby {
		return RoutingByHealth
	}
	return r
}

// Standby reports whether the instance is healthy, but a routing-only check keeps traffic away from it.
func (r *AllocationRow) Standby() bool {
	return r.Wanted() && r.Health == api.HealthHealthy && r.Routing == RoutingStandby
}

// ServesEarly reports whether the instance is not healthy yet, but can stand in while no other instance is.
func (r *AllocationRow) ServesEarly() bool {
	return r.Wanted() && r.Health == api.HealthUnknown && r.Routing == RoutingEarly && !r.Disconnected
}
