package rest

import (
	"context"
	"net/url"
	"strconv"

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

// SetMaintenance implements api.Routing.
func (c *Client) SetMaintenance(ctx context.Context, job string, r api.MaintenanceRequest,
	w api.WriteMeta) ([]api.Maintenance, error) {
	return post[[]api.Maintenance](ctx, c, expand("/v1/jobs/{name}/maintenance", job), r, w)
}

// AccessLog implements api.Routing.
func (c *Client) AccessLog(ctx context.Context, job string, q api.AccessLogQuery) (*api.AccessLog, error) {
	query := url.Values{"host": {q.Host}, "tail": {strconv.Itoa(q.Tail)}, "cursor": {q.Cursor}}
	path := expand("/v1/jobs/{name}/access-log", job) + "?" + query.Encode()
	log, _, err := get[*api.AccessLog](ctx, c, path, api.Query{})
	return log, err
}

// AdoptEdgeName implements api.EdgeDNS.
func (c *Client) AdoptEdgeName(ctx context.Context, n api.EdgeName, w api.WriteMeta) (*api.EdgeName, error) {
	return post[*api.EdgeName](ctx, c, "/v1/routes/adopt", n, w)
}
