package rest

import (
	"context"
	"net/http"
	"net/url"

	"cube/api"
)

func (h *handler) grantRoutes(r *router) {
	r.handle(routeGrants, listAll(h, h.cluster.ListGrants))
	r.handle(routeGrant, writeBody("", withoutID(h.cluster.GrantRole)))
	r.handle(routeRevoke, writeBody("", withoutID(h.cluster.RevokeRoles)))
	r.handle(routeWhoAmI, h.unindexedRead(func(ctx context.Context) (any, error) { return h.cluster.WhoAmI(ctx) }))
	r.handle(routeWhy, func(w http.ResponseWriter, r *http.Request) {
		v := r.URL.Query()
		q := api.AccessQuery{Who: v.Get("who"), Capability: api.Capability(v.Get("capability")),
			Namespace: v.Get("namespace")}
		h.unindexedRead(func(ctx context.Context) (any, error) { return h.cluster.ExplainAccess(ctx, q) })(w, r)
	})
}

// ListGrants implements api.Access.
func (c *Client) ListGrants(ctx context.Context, q api.Query) ([]api.Grant, api.ReadMeta, error) {
	return get[[]api.Grant](ctx, c, routeGrants.path(), q)
}

// GrantRole implements api.Access.
func (c *Client) GrantRole(ctx context.Context, r api.GrantRequest, w api.WriteMeta) (*api.Grant, error) {
	return post[*api.Grant](ctx, c, routeGrant.path(), r, w)
}

// RevokeRoles implements api.Access.
func (c *Client) RevokeRoles(ctx context.Context, r api.RevokeRequest, w api.WriteMeta) (*api.Revocation, error) {
	return post[*api.Revocation](ctx, c, routeRevoke.path(), r, w)
}

// ExplainAccess implements api.Access.
func (c *Client) ExplainAccess(ctx context.Context, q api.AccessQuery) (*api.AccessDecision, error) {
	v := url.Values{"who": {q.Who}, "capability": {string(q.Capability)}, "namespace": {q.Namespace}}
	d, _, err := get[*api.AccessDecision](ctx, c, routeWhy.path()+"?"+v.Encode(), api.Query{})
	return d, err
}

// WhoAmI implements api.Access.
func (c *Client) WhoAmI(ctx context.Context) (*api.CallerInfo, error) {
	info, _, err := get[*api.CallerInfo](ctx, c, routeWhoAmI.path(), api.Query{})
	return info, err
}
