package rest

import (
	"context"
	"net/http"

	"cube/api"
)

func (h *handler) browserRoutes(r *router) {
	r.handle(routeCreateCode, writeOptions("", withoutID(h.cluster.CreateCode)))
	r.handle(routeSignIn, write(func(ctx context.Context, _ *http.Request, m api.WriteMeta) (*api.IssuedToken, error) {
		return h.cluster.SignIn(ctx, m)
	}))
	r.handle(routeSetUIHost, writeBody("", withoutID(h.cluster.SetUIHost)))
}

// deniedToBrowsers reports whether the route could be used to gain access that outlasts a browser token. Browser tokens
// are more exposed than other tokens, so they expire quickly. These routes would let an attacker get around that limit.
func (r Route) deniedToBrowsers() bool {
	switch r {
	case routeCreateCode, routeAccept, routeInvite, routeAllowEdge:
		return true
	}
	return r.Capability == api.CapAccess || r.Capability == api.CapOperator
}

// IsSignIn reports whether r is a sign-in request. This is the only route that accepts a sign-in code as a credential.
func IsSignIn(r *http.Request) bool { return r.Method+" "+r.URL.EscapedPath() == routeSignIn.Pattern }

// CreateCode implements api.Tokens.
func (c *Client) CreateCode(ctx context.Context, r api.CodeRequest, w api.WriteMeta) (*api.IssuedToken, error) {
	return post[*api.IssuedToken](ctx, c, routeCreateCode.path(), r, w)
}

// SignIn implements api.Tokens.
func (c *Client) SignIn(ctx context.Context, w api.WriteMeta) (*api.IssuedToken, error) {
	return post[*api.IssuedToken](ctx, c, routeSignIn.path(), struct{}{}, w)
}

// SetUIHost implements api.UIHosts.
func (c *Client) SetUIHost(ctx context.Context, u api.UIHost, w api.WriteMeta) (*api.UIHost, error) {
	return post[*api.UIHost](ctx, c, routeSetUIHost.path(), u, w)
}
