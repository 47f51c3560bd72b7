package wording

import (
	"slices"

	"cube/api"
)

// ServiceProblem describes where traffic goes when a service has no healthy instance. It returns "" if the service has
// a healthy instance. failsOpen specifies whether unhealthy instances can be used as a last resort.
func ServiceProblem(c api.EndpointCounts, failsOpen bool) string {
	switch {
	case c.Healthy > 0:
		return ""
	case c.Disconnected > 0:
		return "all healthy instances are on disconnected nodes; routing traffic to them anyway"
	case c.Unhealthy > 0 && failsOpen:
		return "all instances are unhealthy; routing traffic to previously healthy instances, if any"
	case c.Total > 0:
		return "waiting for an instance to become healthy"
	}
	return "no instances are running"
}

// SiteProblem names the problem from which a site is down or degraded.
func SiteProblem(trouble api.SiteTrouble, cause api.Problem) string {
	if trouble == api.SiteDown {
		return "the site is down (" + cause.Headline() + ")"
	}
	return "a task that it depends on is down (" + cause.Headline() + ")"
}

// NoEdge says that the cluster has no edge, and suggests the given node.
func NoEdge(node string) string {
	return "the cluster has no edge node. To add one, run 'cube node edge " + node + "'"
}

// LocalEdge says that the given node, which is the only edge, has api.EdgeModeLocal.
func LocalEdge(node string) string {
	return "only reachable on " + node + " itself. To open all routes to other machines, run 'cube node edge " + node +
		"'"
}

// EdgeProblem explains why no edge serves the latest routes, or returns "" if at least one edge serves them.
func EdgeProblem(edges []api.EdgeView) string {
	has := func(status string) bool {
		return slices.ContainsFunc(edges, func(e api.EdgeView) bool { return e.Status == status })
	}
	switch {
	case len(edges) == 0:
		return NoEdge("NODE")
	case has(api.EdgeReady) || has(api.EdgeUnknown):
		return ""
	case has(api.EdgeUpdating):
		return "waiting for the edge nodes to load the latest routes"
	}
	return "all edge nodes are down, disconnected or draining. See 'cube node status'"
}

// NotHealthy explains why a non-terminal instance is not a healthy endpoint.
func NotHealthy(a *api.Allocation) string {
	text := "starting"
	switch {
	case a.Desired != api.DesiredRun:
		text = "stopping"
	case a.Health == api.HealthUnhealthy:
		text = "unhealthy"
	case a.Disconnected != nil:
		return "its node is disconnected"
	case a.Phase == api.PhaseRunning:
		text = "not healthy yet"
	case a.Restarts > 0:
		text = "restarting"
	}
	if a.Message != "" {
		text += ": " + a.Message
	}
	return text
}

// Standby explains why a healthy instance gets no traffic.
const Standby = "standby: a routing-only check does not pass"

// LostRestrictions warns about the routes to which a job's next version admits more visitors.
func LostRestrictions(before, next *api.Job) (warnings []api.Problem) {
	for _, pattern := range before.RestrictionsMissingIn(next) {
		warnings = append(warnings, JobWarning(next.Name, LostRestriction(pattern), ""))
	}
	return warnings
}

// LostRestriction says that a route admits more visitors than before.
func LostRestriction(pattern string) string {
	return pattern + " loses its 'password', 'auth' or 'from' setting"
}

// RestrictionsKept says that a revert leaves the restrictions of a job's routes as they are.
func RestrictionsKept(job string) api.Problem {
	return JobWarning(job, "the routes of job "+job+" keep their 'password', 'auth', 'from' and 'rate_limit' settings",
		"To take those back too, revert with -drop-restrictions.")
}

// UnusableGateway is the problem of a route whose gateway can't be asked. It doesn't say which of the causes applies,
// because the gateway may be in another namespace.
func UnusableGateway(g api.Gateway) string {
	return "all requests are refused, because the gateway " + g.Host + ":" + g.Port +
		" is not running, or its port does not allow this job"
}
