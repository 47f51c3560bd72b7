package httpapi

import "cube/api"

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
