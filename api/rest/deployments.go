package rest

import (
	"context"

	"cube/api"
)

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

// ListDeployments implements api.Deployments.
func (c *Client) ListDeployments(ctx context.Context, q api.Query) ([]*api.DeploymentView, api.ReadMeta, error) {
	return get[[]*api.DeploymentView](ctx, c, "/v1/deployments", q)
}

// Deployment implements api.Deployments.
func (c *Client) Deployment(ctx context.Context, id string, q api.Query) (*api.DeploymentView, api.ReadMeta, error) {
	return get[*api.DeploymentView](ctx, c, expand("/v1/deployments/{id}", id), q)
}

// ChangeDeployment implements api.Deployments.
func (c *Client) ChangeDeployment(ctx context.Context, id string, o api.DeploymentAction,
	w api.WriteMeta) (*api.DeploymentView, error) {
	return post[*api.DeploymentView](ctx, c, expand("/v1/deployments/{id}", id), o, w)
}
