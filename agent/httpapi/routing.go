package httpapi

import "cube/api"

func (h *handler) routingRoutes() []Route {
	return []Route{{
		Pattern: "GET /v1/routes", summary: "List routes and exposed ports",
		Capability: api.CapRead, Scope: ScopeFiltered, Action: "route.list",
		handler: listAll(h, h.cluster.ListRoutes),
	}, {
		Pattern: "GET /v1/services", summary: "List services",
		Capability: api.CapRead, Scope: ScopeFiltered, Action: "service.list",
		handler: listAll(h, h.cluster.ListServices),
	}, {
		Pattern: "GET /v1/jobs/{name}/services", summary: "List a job's services",
		Capability: api.CapRead, Scope: ScopeName, Action: "job.read",
		handler: list(h, "name", h.cluster.JobServices),
	}}
}
