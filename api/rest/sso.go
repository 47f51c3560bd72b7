package rest

import (
	"context"

	"cube/api"
)

// ListSSOProviders implements api.SSO.
func (c *Client) ListSSOProviders(ctx context.Context) ([]api.SSOProvider, error) {
	providers, _, err := get[[]api.SSOProvider](ctx, c, "/v1/access/sso", api.Query{})
	return providers, err
}

// StartSSO implements api.SSO.
func (c *Client) StartSSO(ctx context.Context, r api.SSOStart) (*api.SSOAttempt, error) {
	return post[*api.SSOAttempt](ctx, c, "/v1/access/sso/start", r, api.WriteMeta{})
}

// FinishSSO implements api.SSO.
func (c *Client) FinishSSO(ctx context.Context, r api.SSOFinish, w api.WriteMeta) (*api.IssuedToken, error) {
	return post[*api.IssuedToken](ctx, c, "/v1/access/sso/finish", r, w)
}

// ExchangeIDToken implements api.SSO.
func (c *Client) ExchangeIDToken(ctx context.Context, r api.IDTokenExchange,
	w api.WriteMeta) (*api.IssuedToken, error) {
	return post[*api.IssuedToken](ctx, c, "/v1/access/sso/exchange", r, w)
}
