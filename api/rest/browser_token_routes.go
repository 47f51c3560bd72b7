package rest

import (
	"context"
	"net/http"

	"cube/api"
)

const patternSignIn = "POST /v1/access/sign-in"

func (h *handler) browserRoutes() []Route {
	return []Route{{
		Pattern: "POST /v1/access/codes", summary: "Create a sign-in code for a browser",
		Capability: api.CapRead, Scope: ScopeFiltered, Action: "access.code", extendsAccess: true,
		handler: writeOptions("", withoutID(h.cluster.CreateCode)),
	}, {
		Pattern: patternSignIn, summary: "Exchange a code for a browser token",
		Scope: ScopeCaller, Action: "access.sign-in",
		signature: api.Cluster.SignIn,
		handler: write(func(ctx context.Context, _ *http.Request, m api.WriteMeta) (*api.IssuedToken, error) {
			return h.cluster.SignIn(ctx, m)
		}),
	}, {
		Pattern: "POST /v1/operator/ui-host", summary: "Set the web UI's host name",
		Capability: api.CapOperator, Scope: ScopeCluster, Action: "ui.host",
		handler: writeBody("", withoutID(h.cluster.SetUIHost)),
	}}
}

// IsSignIn reports whether r is a sign-in request. This is the only route that accepts a sign-in code as a credential.
func IsSignIn(r *http.Request) bool { return r.Method+" "+r.URL.EscapedPath() == patternSignIn }

// CreateCode implements api.Tokens.
func (c *Client) CreateCode(ctx context.Context, r api.CodeRequest, w api.WriteMeta) (*api.IssuedToken, error) {
	return post[*api.IssuedToken](ctx, c, "/v1/access/codes", r, w)
}

// SignIn implements api.Tokens.
func (c *Client) SignIn(ctx context.Context, w api.WriteMeta) (*api.IssuedToken, error) {
	return post[*api.IssuedToken](ctx, c, "/v1/access/sign-in", struct{}{}, w)
}

// SetUIHost implements api.UIHosts.
func (c *Client) SetUIHost(ctx context.Context, u api.UIHost, w api.WriteMeta) (*api.UIHost, error) {
	return post[*api.UIHost](ctx, c, "/v1/operator/ui-host", u, w)
}
