package rest

import (
	"context"
	"net/http"

	"cube/api"
)

func (h *handler) tokenRoutes(r *router) {
	r.handle(routeTokens, listAll(h, h.cluster.ListTokens))
	r.handle(routeCreateToken, writeBody("", withoutID(h.cluster.CreateToken)))
	r.handle(routeRevokeToken, write(func(ctx context.Context, r *http.Request, m api.WriteMeta) ([]api.Token, error) {
		return h.cluster.RevokeTokens(ctx, param(r, "id"), m)
	}))
	r.handle(routeInviteUser, writeBody("", withoutID(h.cluster.InviteUser)))
	r.handle(routeLogin, write(func(ctx context.Context, _ *http.Request, m api.WriteMeta) (*api.IssuedToken, error) {
		return h.cluster.Login(ctx, m)
	}))
	r.handle(routeLogout, write(func(ctx context.Context, _ *http.Request, m api.WriteMeta) (struct{}, error) {
		return struct{}{}, h.cluster.Logout(ctx, m)
	}))
}

// IsLogin reports whether r is a login request. No other route accepts an invitation as its credential.
func IsLogin(r *http.Request) bool { return r.Method+" "+r.URL.EscapedPath() == routeLogin.Pattern }

// IsLogout reports whether r is a logout request, which revokes the caller's own token.
func IsLogout(r *http.Request) bool { return r.Method+" "+r.URL.EscapedPath() == routeLogout.Pattern }

// ListTokens implements api.Tokens.
func (c *Client) ListTokens(ctx context.Context, q api.Query) ([]api.Token, api.ReadMeta, error) {
	return get[[]api.Token](ctx, c, routeTokens.path(), q)
}

// CreateToken implements api.Tokens.
func (c *Client) CreateToken(ctx context.Context, r api.TokenRequest, w api.WriteMeta) (*api.IssuedToken, error) {
	return post[*api.IssuedToken](ctx, c, routeCreateToken.path(), r, w)
}

// RevokeTokens implements api.Tokens.
func (c *Client) RevokeTokens(ctx context.Context, nameOrID string, w api.WriteMeta) ([]api.Token, error) {
	return post[[]api.Token](ctx, c, routeRevokeToken.path(nameOrID), struct{}{}, w)
}

// InviteUser implements api.Tokens.
func (c *Client) InviteUser(ctx context.Context, r api.TokenRequest, w api.WriteMeta) (*api.IssuedToken, error) {
	return post[*api.IssuedToken](ctx, c, routeInviteUser.path(), r, w)
}

// Login implements api.Tokens.
func (c *Client) Login(ctx context.Context, w api.WriteMeta) (*api.IssuedToken, error) {
	return post[*api.IssuedToken](ctx, c, routeLogin.path(), struct{}{}, w)
}

// Logout implements api.Tokens.
func (c *Client) Logout(ctx context.Context, w api.WriteMeta) error {
	_, err := post[struct{}](ctx, c, routeLogout.path(), struct{}{}, w)
	return err
}
