package rest

import (
	"context"

	"cube/api"
)

// JobOffers returns the nodes that could take a run of a parameterized job, with their free resources and the
// remaining quota. It reserves nothing. To take an offer, pass its node to [Client.DispatchJob].
// Query.Limit selects the nodes with the most free memory.
func (c *Client) JobOffers(ctx context.Context, name string, q api.Query) (*api.Offers, api.ReadMeta, error) {
	return get[*api.Offers](ctx, c, expand("/v1/jobs/{name}/offers", name), q)
}

// JobRuns returns the unfinished runs of a parameterized or periodic job and the finished ones that it keeps, newest
// first.
func (c *Client) JobRuns(ctx context.Context, name string, q api.Query) ([]api.Run, api.ReadMeta, error) {
	return get[[]api.Run](ctx, c, expand("/v1/jobs/{name}/runs", name), q)
}

// JobResults returns the finished runs of a job, in the order in which they finished. Given the index of the previous
// call, it waits for later ones and returns only those, so that a loop sees each result once. The error has
// [api.CodeTooOld] if the job no longer keeps them all.
func (c *Client) JobResults(ctx context.Context, name string, q api.Query) ([]api.Run, api.ReadMeta, error) {
	return get[[]api.Run](ctx, c, expand("/v1/jobs/{name}/results", name), q)
}
