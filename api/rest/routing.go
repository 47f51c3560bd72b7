package rest

import (
	"context"
	"net/url"
	"strconv"

	"cube/api"
)

// ListRoutes returns the routes sorted by name, followed by the exposed ports.
func (c *Client) ListRoutes(ctx context.Context, q api.Query) ([]*api.RouteView, api.ReadMeta, error) {
	return get[[]*api.RouteView](ctx, c, "/v1/routes", q)
}

// ListServices returns the services sorted by job and task, without their instances.
func (c *Client) ListServices(ctx context.Context, q api.Query) ([]*api.ServiceView, api.ReadMeta, error) {
	return get[[]*api.ServiceView](ctx, c, "/v1/services", q)
}

// JobServices returns a job's services with their instances.
func (c *Client) JobServices(ctx context.Context, name string, q api.Query) ([]*api.ServiceView, api.ReadMeta, error) {
	return get[[]*api.ServiceView](ctx, c, expand("/v1/jobs/{name}/services", name), q)
}

// SetMaintenance turns a job's maintenance page on or off. It returns all of the job's hosts that are in maintenance
// afterwards.
func (c *Client) SetMaintenance(ctx context.Context, job string, r api.MaintenanceRequest,
	w api.WriteMeta) ([]api.Maintenance, error) {
	return post[[]api.Maintenance](ctx, c, expand("/v1/jobs/{name}/maintenance", job), r, w)
}

// AccessLog collects requests from the edges. They only record those of routes with [api.Route.AccessLog].
func (c *Client) AccessLog(ctx context.Context, job string, q api.AccessLogQuery) (*api.AccessLog, error) {
	query := url.Values{"host": {q.Host}, "tail": {strconv.Itoa(q.Tail)}, "cursor": {q.Cursor}}
	path := expand("/v1/jobs/{name}/access-log", job) + "?" + query.Encode()
	log, _, err := get[*api.AccessLog](ctx, c, path, api.Query{})
	return log, err
}

// AdoptEdgeName marks one of the servers' edge_names as this cluster's. Any other cluster stops changing it.
func (c *Client) AdoptEdgeName(ctx context.Context, n api.EdgeName, w api.WriteMeta) (*api.EdgeName, error) {
	return post[*api.EdgeName](ctx, c, "/v1/routes/adopt", n, w)
}
