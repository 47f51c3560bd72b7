package api

// EndpointState reports whether an instance is listed as an endpoint of its service and, if so, returns its state.
//
// An instance is listed from the moment its health is known until it exits or is told to stop. Health is unknown after
// every start or restart, until the checks pass and min_healthy_time has elapsed. Unhealthy instances stay listed, so
// that a node can fall back to instances that it previously saw as healthy. A standby is listed as unhealthy, so that
// nodes close the connections to a former primary.
func (r *AllocationRow) EndpointState() (state EndpointState, listed bool) {
	switch {
	case r.Desired != DesiredRun || r.Phase != PhaseRunning || r.Health == HealthUnknown:
		return 0, false
	case r.Health == HealthUnhealthy, r.Routing == RoutingStandby:
		return EndpointUnhealthy, true
	case r.Disconnected:
		return EndpointDisconnected, true
	}
	return EndpointHealthy, true
}
