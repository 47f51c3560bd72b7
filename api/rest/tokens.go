package rest

import (
	"context"
	"net/http"

	"cube/api"
)

const (
	patternLogin  = "POST /v1/access/login"
	patternLogout = "POST /v1/access/logout"
)

func (h *handler) tokenRoutes() []Route {
	return []Route{{
		Pattern: "GET /v1/access/tokens", summary: "List tokens",
		Capability: api.CapAccess, Scope: ScopeCluster, Action: "token.list",
		handler: listAll(h, h.cluster.ListTokens),
	}, {
		Pattern: "POST /v1/access/tokens", summary: "Create a service token",
		Capability: api.CapAccess, Scope: ScopeCluster, Action: "token.create",
		handler: writeBody("", withoutID(h.cluster.CreateToken)),
	}, {
		Pattern: "POST /v1/access/tokens/{id}/revoke", summary: "Revoke tokens by ID or name",
		Capability: api.CapAccess, Scope: ScopeCluster, Action: "token.revoke",
		signature: api.Cluster.RevokeTokens,
		handler: write(func(ctx context.Context, r *http.Request, m api.WriteMeta) ([]api.Token, error) {
			return h.cluster.RevokeTokens(ctx, param(r, "id"), m)
		}),
	}, {
		Pattern: "POST /v1/access/invitations", summary: "Create a login invitation",
		Capability: api.CapAccess, Scope: ScopeCluster, Action: "access.invite",
		handler: writeBody("", withoutID(h.cluster.InviteUser)),
	}, {
		Pattern: patternLogin, summary: "Exchange an invitation for a token",
		Scope: ScopeCaller, Action: "access.login",
		signature: api.Cluster.Login,
		handler: write(func(ctx context.Context, _ *http.Request, m api.WriteMeta) (*api.IssuedToken, error) {
			return h.cluster.Login(ctx, m)
		}),
	}, {
		Pattern: patternLogout, summary: "Revoke the current token",
		Scope: ScopeCaller, Action: "access.logout",
		signature: api.Cluster.Logout,
		handler: write(func(ctx context.Context, _ *http.Request, m api.WriteMeta) (struct{}, error) {
			return struct{}{}, h.cluster.Logout(ctx, m)
		}),
	}}
}

// IsLogin reports whether r is a login request. No other route accepts an invitation as its credential.
func IsLogin(r *http.Request) bool { return r.Method+" "+r.URL.EscapedPath() == patternLogin }

// IsLogout reports whether r is a logout request, which revokes the caller's own token.
func IsLogout(r *http.Request) bool { return r.Method+" "+r.URL.EscapedPath() == patternLogout }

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
