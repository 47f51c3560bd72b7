package rest

import (
	"context"

	"cube/api"
)

func (h *handler) routingRoutes(r *router) {
	r.handle(routeRoutes, listAll(h, h.cluster.ListRoutes))
	r.handle(routeServices, listAll(h, h.cluster.ListServices))
	r.handle(routeJobServices, list(h, "name", h.cluster.JobServices))
}

// ListRoutes implements api.Routing.
func (c *Client) ListRoutes(ctx context.Context, q api.Query) ([]*api.RouteView, api.ReadMeta, error) {
	return get[[]*api.RouteView](ctx, c, routeRoutes.path(), q)
}

// ListServices implements api.Routing.
func (c *Client) ListServices(ctx context.Context, q api.Query) ([]*api.ServiceView, api.ReadMeta, error) {
	return get[[]*api.ServiceView](ctx, c, routeServices.path(), q)
}

// JobServices implements api.Routing.
func (c *Client) JobServices(ctx context.Context, name string, q api.Query) ([]*api.ServiceView, api.ReadMeta, error) {
	return get[[]*api.ServiceView](ctx, c, routeJobServices.path(name), q)
}
