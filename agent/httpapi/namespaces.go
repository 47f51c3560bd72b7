package httpapi

import (
	"context"
	"net/http"

	"cube/api"
	"cube/internal/lib/httpio"
)

func (h *handler) namespaceRoutes(service api.Namespaces) []Route {
	return []Route{{
		Pattern: "GET /v1/namespaces", summary: "List namespaces",
		Capability: api.CapRead, Scope: ScopeFiltered, Action: "namespace.list",
		handler: listAll(h, service.ListNamespaces),
	}, {
		Pattern: "GET /v1/namespaces/{name}", summary: "Get a namespace",
		Capability: api.CapRead, Scope: ScopeFiltered, Action: "namespace.read",
		handler: read(h, "name", service.Namespace),
	}, {
		Pattern: "POST /v1/namespaces/{name}/quota", summary: "Set a namespace's quota",
		Capability: api.CapOperator, Scope: ScopeCluster, Action: "namespace.quota",
		body:    requiredBody,
		handler: writeOptions("name", service.SetQuota),
	}}
}

func (h *handler) previewRoutes(service api.Previews) []Route {
	return []Route{{
		Pattern: "POST /v1/namespaces/{name}/delete", summary: "Delete a preview with its data",
		Capability: api.CapRun, Scope: ScopeFiltered, Action: "namespace.delete",
		signature: service.DeletePreview,
		handler: write(func(ctx context.Context, r *http.Request, m api.WriteMeta) (struct{}, error) {
			return struct{}{}, service.DeletePreview(ctx, httpio.Param(r, "name"), m)
		}),
	}}
}
