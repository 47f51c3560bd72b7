package rest

import (
	"context"

	"cube/api"
)

// ListTokens returns the tokens and invitations that have not expired. [api.Query.Prefix] filters by name.
func (c *Client) ListTokens(ctx context.Context, q api.Query) ([]api.Token, api.ReadMeta, error) {
	return get[[]api.Token](ctx, c, "/v1/access/tokens", q)
}

// CreateToken creates a service token. It returns [api.CodeConflict] if the name is in use.
func (c *Client) CreateToken(ctx context.Context, r api.TokenRequest, w api.WriteMeta) (*api.IssuedToken, error) {
	return post[*api.IssuedToken](ctx, c, "/v1/access/tokens", r, w)
}

// RevokeTokens revokes all tokens with the given name or subject, or the token with the given ID prefix.
func (c *Client) RevokeTokens(ctx context.Context, nameOrID string, w api.WriteMeta) ([]api.Token, error) {
	return post[[]api.Token](ctx, c, expand("/v1/access/tokens/{id}/revoke", nameOrID), struct{}{}, w)
}

// InviteUser returns an invitation with which a person can log in once.
func (c *Client) InviteUser(ctx context.Context, r api.TokenRequest, w api.WriteMeta) (*api.IssuedToken, error) {
	return post[*api.IssuedToken](ctx, c, "/v1/access/invitations", r, w)
}

// Login exchanges the caller's invitation for a login token.
func (c *Client) Login(ctx context.Context, w api.WriteMeta) (*api.IssuedToken, error) {
	return post[*api.IssuedToken](ctx, c, "/v1/access/login", struct{}{}, w)
}

// Logout revokes the token used to authenticate the request.
func (c *Client) Logout(ctx context.Context, w api.WriteMeta) error {
	_, err := post[struct{}](ctx, c, "/v1/access/logout", struct{}{}, w)
	return err
}

// CreateCode returns a code that a browser can use to sign in as the caller.
func (c *Client) CreateCode(ctx context.Context, r api.CodeRequest, w api.WriteMeta) (*api.IssuedToken, error) {
	return post[*api.IssuedToken](ctx, c, "/v1/access/codes", r, w)
}

// PathSignIn is the path that [Client.SignIn] and the web UI post to.
const PathSignIn = "/v1/access/sign-in"

// SignIn exchanges the caller's one-time code for a browser token.
func (c *Client) SignIn(ctx context.Context, w api.WriteMeta) (*api.IssuedToken, error) {
	return post[*api.IssuedToken](ctx, c, PathSignIn, struct{}{}, w)
}
