package client

import "cube/api"

// routing returns how traffic to a running instance should differ from what its health implies.
func (a *allocation) routing(p *policy, health api.HealthStatus) api.RoutingState {
	if len(p.Checks) == 0 {
		return api.RoutingByHealth
	}
	if a.health == nil || len(a.health.checks) != len(p.Checks) || a.health.version != a.Version {
		return a.Status.Routing // the checks are about to start, with this state
	}
	_, passing := a.sidecarsRunningSince(p)
	for i, c := range a.health.checks {
		if p.Checks[i].RoutingOnly && c.health != api.HealthHealthy && health != api.HealthUnknown {
			return api.RoutingStandby
		}
		passing = passing && c.health == api.HealthHealthy && c.output == ""
	}
	if passing && health == api.HealthUnknown && p.RoutesEarly {
		return api.RoutingEarly
	}
	return api.RoutingByHealth
}

// setHealth changes the health and the routing in one update, so that a standby is never reported as just healthy.
func (a *allocation) setHealth(p *policy, health api.HealthStatus, message api.Reason) {
	routing := a.routing(p, health)
	a.setStatus(func(s *api.AllocationStatus) { s.Health, s.Routing, s.Message = health, routing, message })
}
