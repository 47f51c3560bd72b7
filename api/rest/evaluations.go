package rest

import (
	"context"

	"cube/api"
)

// ListEvaluations returns the scheduler's evaluations of all jobs that the caller can see, newest first.
func (c *Client) ListEvaluations(ctx context.Context, q api.Query) ([]*api.EvaluationView, api.ReadMeta, error) {
	return get[[]*api.EvaluationView](ctx, c, "/v1/evaluations", q)
}

// Evaluation returns the evaluation with the given ID, which explains any instances that could not be placed.
func (c *Client) Evaluation(ctx context.Context, id string, q api.Query) (*api.EvaluationView, api.ReadMeta, error) {
	return get[*api.EvaluationView](ctx, c, expand("/v1/evaluations/{id}", id), q)
}
