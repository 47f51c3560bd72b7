package rest

import (
	"context"

	"cube/api"
)

// ListDeployments lists deployments, newest first. [api.Query.Prefix] filters by job name.
func (c *Client) ListDeployments(ctx context.Context, q api.Query) ([]*api.DeploymentView, api.ReadMeta, error) {
	return get[[]*api.DeploymentView](ctx, c, "/v1/deployments", q)
}

// Deployment returns the deployment with the given ID or, given a job's name, that job's latest one.
func (c *Client) Deployment(ctx context.Context, id string, q api.Query) (*api.DeploymentView, api.ReadMeta, error) {
	return get[*api.DeploymentView](ctx, c, expand("/v1/deployments/{id}", id), q)
}

// ChangeDeployment applies the given action and returns the updated deployment. It returns [api.CodeConflict] if the
// action is not allowed in the deployment's current state, such as promoting when there are no healthy canaries.
func (c *Client) ChangeDeployment(ctx context.Context, id string, o api.DeploymentAction,
	w api.WriteMeta) (*api.DeploymentView, error) {
	return post[*api.DeploymentView](ctx, c, expand("/v1/deployments/{id}", id), o, w)
}
