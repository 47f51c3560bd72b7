package rest

import (
	"context"

	"cube/api"
)

// ListTokens implements api.Tokens.
func (c *Client) ListTokens(ctx context.Context, q api.Query) ([]api.Token, api.ReadMeta, error) {
	return get[[]api.Token](ctx, c, "/v1/access/tokens", q)
}

// CreateToken implements api.Tokens.
func (c *Client) CreateToken(ctx context.Context, r api.TokenRequest, w api.WriteMeta) (*api.IssuedToken, error) {
	return post[*api.IssuedToken](ctx, c, "/v1/access/tokens", r, w)
}

// RevokeTokens implements api.Tokens.
func (c *Client) RevokeTokens(ctx context.Context, nameOrID string, w api.WriteMeta) ([]api.Token, error) {
	return post[[]api.Token](ctx, c, expand("/v1/access/tokens/{id}/revoke", nameOrID), struct{}{}, w)
}

// InviteUser implements api.Tokens.
func (c *Client) InviteUser(ctx context.Context, r api.TokenRequest, w api.WriteMeta) (*api.IssuedToken, error) {
	return post[*api.IssuedToken](ctx, c, "/v1/access/invitations", r, w)
}

// Login implements api.Tokens.
func (c *Client) Login(ctx context.Context, w api.WriteMeta) (*api.IssuedToken, error) {
	return post[*api.IssuedToken](ctx, c, "/v1/access/login", struct{}{}, w)
}

// Logout implements api.Tokens.
func (c *Client) Logout(ctx context.Context, w api.WriteMeta) error {
	_, err := post[struct{}](ctx, c, "/v1/access/logout", struct{}{}, w)
	return err
}

// CreateCode implements api.Tokens.
func (c *Client) CreateCode(ctx context.Context, r api.CodeRequest, w api.WriteMeta) (*api.IssuedToken, error) {
	return post[*api.IssuedToken](ctx, c, "/v1/access/codes", r, w)
}

// PathSignIn is the path that [Client.SignIn] and the web UI post to.
const PathSignIn = "/v1/access/sign-in"

// SignIn implements api.Tokens.
func (c *Client) SignIn(ctx context.Context, w api.WriteMeta) (*api.IssuedToken, error) {
	return post[*api.IssuedToken](ctx, c, PathSignIn, struct{}{}, w)
}

// SetUIHost implements api.Routing.
func (c *Client) SetUIHost(ctx context.Context, u api.UIHost, w api.WriteMeta) (*api.UIHost, error) {
	return post[*api.UIHost](ctx, c, "/v1/operator/ui-host", u, w)
}
