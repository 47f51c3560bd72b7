package httpapi

import "cube/api"

func (h *handler) deploymentRoutes(service api.Deployments) []Route {
	return []Route{{
		Pattern: "GET /v1/deployments", summary: "List deployments",
		Capability: api.CapRead, Scope: ScopeFiltered, Action: "deployment.list",
		handler: listAll(h, service.ListDeployments),
	}, {
		Pattern: "GET /v1/deployments/{id}", summary: "Get a deployment",
		Capability: api.CapRead, Scope: ScopeFiltered, Action: "deployment.read",
		handler: read(h, "id", service.Deployment),
	}, {
		Pattern: "POST /v1/deployments/{id}", summary: "Pause, resume, promote or fail a deployment",
		Capability: api.CapRun, Scope: ScopeFiltered, Action: "deployment.change",
		handler: writeBody("id", service.ChangeDeployment),
	}}
}
