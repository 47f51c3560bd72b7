package rest

import (
	"context"

	"cube/api"
)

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
