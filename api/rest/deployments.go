package rest

import (
	"context"

	"cube/api"
)

func (h *handler) deploymentRoutes(r *router) {
	r.handle(routeDeployments, listAll(h, h.cluster.ListDeployments))
	r.handle(routeDeployment, read(h, "id", h.cluster.Deployment))
	r.handle(routeChangeDeployment, writeBody("id", h.cluster.ChangeDeployment))
}

// ListDeployments implements api.Deployments.
func (c *Client) ListDeployments(ctx context.Context, q api.Query) ([]*api.DeploymentView, api.ReadMeta, error) {
	return get[[]*api.DeploymentView](ctx, c, routeDeployments.path(), q)
}

// Deployment implements api.Deployments.
func (c *Client) Deployment(ctx context.Context, id string, q api.Query) (*api.DeploymentView, api.ReadMeta, error) {
	return get[*api.DeploymentView](ctx, c, routeDeployment.path(id), q)
}

// ChangeDeployment implements api.Deployments.
func (c *Client) ChangeDeployment(ctx context.Context, id string, o api.DeploymentAction,
	w api.WriteMeta) (*api.DeploymentView, error) {
	return post[*api.DeploymentView](ctx, c, routeChangeDeployment.path(id), o, w)
}
