package rest

import (
	"context"

	"cube/api"
)

// ListSSOProviders returns the providers with which people can sign in.
func (c *Client) ListSSOProviders(ctx context.Context) ([]api.SSOProvider, error) {
	providers, _, err := get[[]api.SSOProvider](ctx, c, "/v1/access/sso", api.Query{})
	return providers, err
}

// StartSSO begins a person's sign-in. The servers store nothing.
func (c *Client) StartSSO(ctx context.Context, r api.SSOStart) (*api.SSOAttempt, error) {
	return post[*api.SSOAttempt](ctx, c, "/v1/access/sso/start", r, api.WriteMeta{})
}

// FinishSSO returns a token for the CLI, or a code for the web UI. It returns [api.CodeForbidden] if no grant matches.
func (c *Client) FinishSSO(ctx context.Context, r api.SSOFinish, w api.WriteMeta) (*api.IssuedToken, error) {
	return post[*api.IssuedToken](ctx, c, "/v1/access/sso/finish", r, w)
}

// ExchangeIDToken is like FinishSSO, for a pipeline.
func (c *Client) ExchangeIDToken(ctx context.Context, r api.IDTokenExchange,
	w api.WriteMeta) (*api.IssuedToken, error) {
	return post[*api.IssuedToken](ctx, c, "/v1/access/sso/exchange", r, w)
}
