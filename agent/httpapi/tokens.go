package httpapi

import (
	"context"
	"net/http"

	"cube/api"
	"cube/internal/lib/httpio"
)

const (
	patternLogin  = "POST /v1/access/login"
	patternLogout = "POST /v1/access/logout"
)

func (h *handler) tokenRoutes(service api.Tokens) []Route {
	return []Route{{
		Pattern: "GET /v1/access/tokens", summary: "List tokens",
		Capability: api.CapAccess, Scope: ScopeCluster, Action: "token.list", safeForBrowsers: true,
		handler: listAll(h, service.ListTokens),
	}, {
		Pattern: "POST /v1/access/tokens", summary: "Create a service token",
		Capability: api.CapAccess, Scope: ScopeCluster, Action: "token.create",
		handler: writeBody("", withoutID(service.CreateToken)),
	}, {
		Pattern: "POST /v1/access/tokens/{id}/revoke", summary: "Revoke tokens by ID or name",
		Capability: api.CapAccess, Scope: ScopeCluster, Action: "token.revoke", safeForBrowsers: true,
		signature: service.RevokeTokens,
		handler: write(func(ctx context.Context, r *http.Request, m api.WriteMeta) ([]api.Token, error) {
			return service.RevokeTokens(ctx, httpio.Param(r, "id"), m)
		}),
	}, {
		Pattern: "POST /v1/access/invitations", summary: "Create a login invitation",
		Capability: api.CapAccess, Scope: ScopeCluster, Action: "access.invite",
		handler: writeBody("", withoutID(service.InviteUser)),
	}, {
		Pattern: patternLogin, summary: "Exchange an invitation for a token",
		Scope: ScopeCaller, Action: "access.login",
		signature: service.Login,
		handler: write(func(ctx context.Context, _ *http.Request, m api.WriteMeta) (*api.IssuedToken, error) {
			return service.Login(ctx, m)
		}),
	}, {
		Pattern: patternLogout, summary: "Revoke the current token",
		Scope: ScopeCaller, Action: "access.logout",
		signature: service.Logout,
		handler: write(func(ctx context.Context, _ *http.Request, m api.WriteMeta) (struct{}, error) {
			return struct{}{}, service.Logout(ctx, m)
		}),
	}}
}

// IsLogin reports whether r is a login request. No other route accepts an invitation as its credential.
func IsLogin(r *http.Request) bool { return r.Method+" "+r.URL.EscapedPath() == patternLogin }

// IsLogout reports whether r is a logout request, which revokes the caller's own token.
func IsLogout(r *http.Request) bool { return r.Method+" "+r.URL.EscapedPath() == patternLogout }

const (
	patternCodes  = "POST /v1/access/codes"
	patternSignIn = "POST /v1/access/sign-in"
)

func (h *handler) browserRoutes(service api.Tokens) []Route {
	return []Route{{
		Pattern: patternCodes, summary: "Create a sign-in code for a browser",
		Capability: api.CapRead, Scope: ScopeFiltered, Action: "access.code", extendsAccess: true,
		handler: writeOptions("", withoutID(service.CreateCode)),
	}, {
		Pattern: patternSignIn, summary: "Exchange a code for a browser token",
		Scope: ScopeCaller, Action: "access.sign-in",
		signature: service.SignIn,
		handler: write(func(ctx context.Context, _ *http.Request, m api.WriteMeta) (*api.IssuedToken, error) {
			return service.SignIn(ctx, m)
		}),
	}}
}

// IsSignIn reports whether r is a sign-in request. This is the only route that accepts a sign-in code as a credential.
func IsSignIn(r *http.Request) bool { return r.Method+" "+r.URL.EscapedPath() == patternSignIn }
