package rest

import (
	"context"

	"cube/api"
)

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
