package rest

import (
	"context"

	"cube/api"
)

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

// ListRoutes implements api.Routing.
func (c *Client) ListRoutes(ctx context.Context, q api.Query) ([]*api.RouteView, api.ReadMeta, error) {
	return get[[]*api.RouteView](ctx, c, "/v1/routes", q)
}

// ListServices implements api.Routing.
func (c *Client) ListServices(ctx context.Context, q api.Query) ([]*api.ServiceView, api.ReadMeta, error) {
	return get[[]*api.ServiceView](ctx, c, "/v1/services", q)
}

// JobServices implements api.Routing.
func (c *Client) JobServices(ctx context.Context, name string, q api.Query) ([]*api.ServiceView, api.ReadMeta, error) {
	return get[[]*api.ServiceView](ctx, c, expand("/v1/jobs/{name}/services", name), q)
}
