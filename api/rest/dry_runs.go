package rest

import (
	"context"

	"cube/api"
)

// PlanJobs implements api.DryRuns.
func (c *Client) PlanJobs(ctx context.Context, s api.Submission) (*api.Forecast, error) {
	return post[*api.Forecast](ctx, c, "/v1/plan", c.withDefaults(s), api.WriteMeta{})
}

// ExplainJob implements api.DryRuns.
func (c *Client) ExplainJob(ctx context.Context, name string) (*api.JobDiagnosis, error) {
	d, _, err := get[*api.JobDiagnosis](ctx, c, expand("/v1/jobs/{name}/explain", name), api.Query{})
	return d, err
}

// Simulate implements api.DryRuns.
func (c *Client) Simulate(ctx context.Context, r api.SimulationRequest,
	q api.Query) (*api.Simulation, api.ReadMeta, error) {
	to := "/v1/simulate"
	if q.Stale {
		to += "?stale=true"
	}
	s, err := post[*api.Simulation](ctx, c, to, r, api.WriteMeta{})
	if err != nil {
		return nil, api.ReadMeta{}, err
	}
	return s, api.ReadMeta{Index: s.Index, Stale: q.Stale}, nil
}
