package rest

import (
	"context"

	"cube/api"
)

func (h *handler) namespaceRoutes() []Route {
	return []Route{{
		Pattern: "GET /v1/namespaces", summary: "List namespaces",
		Capability: api.CapRead, Scope: ScopeFiltered, Action: "namespace.list",
		handler: listAll(h, h.cluster.ListNamespaces),
	}, {
		Pattern: "GET /v1/namespaces/{name}", summary: "Get a namespace",
		Capability: api.CapRead, Scope: ScopeFiltered, Action: "namespace.read",
		handler: read(h, "name", h.cluster.Namespace),
	}, {
		Pattern: "POST /v1/namespaces/{name}/quota", summary: "Set a namespace's quota",
		Capability: api.CapOperator, Scope: ScopeCluster, Action: "namespace.quota",
		body:    requiredBody,
		handler: writeOptions("name", h.cluster.SetQuota),
	}}
}

// ListNamespaces implements api.Namespaces.
func (c *Client) ListNamespaces(ctx context.Context, q api.Query) ([]*api.Namespace, api.ReadMeta, error) {
	return get[[]*api.Namespace](ctx, c, "/v1/namespaces", q)
}

// Namespace implements api.Namespaces.
func (c *Client) Namespace(ctx context.Context, name string, q api.Query) (*api.Namespace, api.ReadMeta, error) {
	return get[*api.Namespace](ctx, c, expand("/v1/namespaces/{name}", name), q)
}

// SetQuota implements api.Namespaces.
func (c *Client) SetQuota(ctx context.Context, name string, change api.Quota, w api.WriteMeta) (*api.Namespace, error) {
	return post[*api.Namespace](ctx, c, expand("/v1/namespaces/{name}/quota", name), change, w)
}
