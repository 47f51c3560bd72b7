package rest

import (
	"context"

	"cube/api"
)

func (h *handler) evaluationRoutes(r *router) {
	r.handle(routeEvaluations, listAll(h, h.cluster.ListEvaluations))
	r.handle(routeEvaluation, read(h, "id", h.cluster.Evaluation))
}

// ListEvaluations implements api.Evaluations.
func (c *Client) ListEvaluations(ctx context.Context, q api.Query) ([]*api.EvaluationView, api.ReadMeta, error) {
	return get[[]*api.EvaluationView](ctx, c, routeEvaluations.path(), q)
}

// Evaluation implements api.Evaluations.
func (c *Client) Evaluation(ctx context.Context, id string, q api.Query) (*api.EvaluationView, api.ReadMeta, error) {
	return get[*api.EvaluationView](ctx, c, routeEvaluation.path(id), q)
}
