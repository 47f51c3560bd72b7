package rest

import (
	"context"

	"cube/api"
)

func (h *handler) evaluationRoutes() []Route {
	return []Route{{
		Pattern: "GET /v1/evaluations", summary: "List evaluations",
		Capability: api.CapRead, Scope: ScopeFiltered, Action: "evaluation.list",
		handler: listAll(h, h.cluster.ListEvaluations),
	}, {
		Pattern: "GET /v1/evaluations/{id}", summary: "Get an evaluation",
		Capability: api.CapRead, Scope: ScopeFiltered, Action: "evaluation.read",
		handler: read(h, "id", h.cluster.Evaluation),
	}}
}

// ListEvaluations implements api.Evaluations.
func (c *Client) ListEvaluations(ctx context.Context, q api.Query) ([]*api.EvaluationView, api.ReadMeta, error) {
	return get[[]*api.EvaluationView](ctx, c, "/v1/evaluations", q)
}

// Evaluation implements api.Evaluations.
func (c *Client) Evaluation(ctx context.Context, id string, q api.Query) (*api.EvaluationView, api.ReadMeta, error) {
	return get[*api.EvaluationView](ctx, c, expand("/v1/evaluations/{id}", id), q)
}
