package httpapi

import "cube/api"

func (h *handler) deploymentRoutes() []Route {
	return []Route{{
		Pattern: "GET /v1/deployments", summary: "List deployments",
		Capability: api.CapRead, Scope: ScopeFiltered, Action: "deployment.list",
		handler: listAll(h, h.cluster.ListDeployments),
	}, {
		Pattern: "GET /v1/deployments/{id}", summary: "Get a deployment",
		Capability: api.CapRead, Scope: ScopeFiltered, Action: "deployment.read",
		handler: read(h, "id", h.cluster.Deployment),
	}, {
		Pattern: "POST /v1/deployments/{id}", summary: "Pause, resume, promote or fail a deployment",
		Capability: api.CapRun, Scope: ScopeFiltered, Action: "deployment.change",
		handler: writeBody("id", h.cluster.ChangeDeployment),
	}}
}
