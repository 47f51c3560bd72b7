package rest

import (
	"context"

	"cube/api"
)

func (h *handler) namespaceRoutes(r *router) {
	r.handle(routeNamespaces, listAll(h, h.cluster.ListNamespaces))
	r.handle(routeNamespace, read(h, "name", h.cluster.Namespace))
	r.handle(routeSetQuota, writeOptions("name", h.cluster.SetQuota))
}

// ListNamespaces implements api.Namespaces.
func (c *Client) ListNamespaces(ctx context.Context, q api.Query) ([]*api.Namespace, api.ReadMeta, error) {
	return get[[]*api.Namespace](ctx, c, routeNamespaces.path(), q)
}

// Namespace implements api.Namespaces.
func (c *Client) Namespace(ctx context.Context, name string, q api.Query) (*api.Namespace, api.ReadMeta, error) {
	return get[*api.Namespace](ctx, c, routeNamespace.path(name), q)
}

// SetQuota implements api.Namespaces.
func (c *Client) SetQuota(ctx context.Context, name string, change api.Quota, w api.WriteMeta) (*api.Namespace, error) {
	return post[*api.Namespace](ctx, c, routeSetQuota.path(name), change, w)
}
