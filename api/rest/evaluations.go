package rest

import (
	"context"

	"cube/api"
)

// ListEvaluations implements api.Evaluations.
func (c *Client) ListEvaluations(ctx context.Context, q api.Query) ([]*api.EvaluationView, api.ReadMeta, error) {
	return get[[]*api.EvaluationView](ctx, c, "/v1/evaluations", q)
}

// Evaluation implements api.Evaluations.
func (c *Client) Evaluation(ctx context.Context, id string, q api.Query) (*api.EvaluationView, api.ReadMeta, error) {
	return get[*api.EvaluationView](ctx, c, expand("/v1/evaluations/{id}", id), q)
}
