package rest

import (
	"context"

	"github.com/go-chi/chi/v5"

	"cube/api"
)

func (h *handler) deploymentRoutes(r chi.Router) {
	r.Get("/deployments", listAll(h, h.cluster.ListDeployments))
	r.Get("/deployments/{id}", read(h, "id", h.cluster.Deployment))
	r.Post("/deployments/{id}", writeBody("id", h.cluster.SteerDeployment))
}

// ListDeployments implements api.Deployments.
func (c *Client) ListDeployments(ctx context.Context, q api.Query) ([]*api.DeploymentView, api.ReadMeta, error) {
	return get[[]*api.DeploymentView](ctx, c, path("deployments"), q)
}

// Deployment implements api.Deployments.
func (c *Client) Deployment(ctx context.Context, id string, q api.Query) (*api.DeploymentView, api.ReadMeta, error) {
	return get[*api.DeploymentView](ctx, c, path("deployments", id), q)
}

// SteerDeployment implements api.Deployments.
func (c *Client) SteerDeployment(ctx context.Context, id string, o api.DeploymentAction,
	w api.WriteMeta) (*api.DeploymentView, error) {
	return post[*api.DeploymentView](ctx, c, path("deployments", id), o, w)
}
