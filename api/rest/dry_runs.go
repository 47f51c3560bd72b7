package rest

import (
	"context"

	"cube/api"
)

// PlanJobs returns what would change if the submission were registered.
func (c *Client) PlanJobs(ctx context.Context, s api.Submission) (*api.Forecast, error) {
	return post[*api.Forecast](ctx, c, "/v1/plan", c.withDefaults(s), api.WriteMeta{})
}

// ExplainJob reports where the job's instances are running and why. It also reports whether each node could run another
// instance.
func (c *Client) ExplainJob(ctx context.Context, name string) (*api.JobDiagnosis, error) {
	d, _, err := get[*api.JobDiagnosis](ctx, c, expand("/v1/jobs/{name}/explain", name), api.Query{})
	return d, err
}

// Simulate predicts how the cluster would change in a hypothetical scenario. It ignores all query options except Stale.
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
