package rest

import (
	"context"
	"net/http"
	"net/url"

	"cube/api"
)

func (h *handler) grantRoutes() []Route {
	return []Route{{
		Pattern: "GET /v1/access/grants", summary: "List grants",
		Capability: api.CapAccess, Scope: ScopeCluster, Action: "access.list",
		handler: listAll(h, h.cluster.ListGrants),
	}, {
		Pattern: "POST /v1/access/grants", summary: "Grant a role",
		Capability: api.CapAccess, Scope: ScopeCluster, Action: "access.grant",
		handler: writeBody("", withoutID(h.cluster.GrantRole)),
	}, {
		Pattern: "POST /v1/access/grants/revoke", summary: "Revoke roles",
		Capability: api.CapAccess, Scope: ScopeCluster, Action: "access.revoke",
		handler: writeBody("", withoutID(h.cluster.RevokeRoles)),
	}, {
		Pattern: "GET /v1/access/whoami", summary: "Get your name and grants",
		Scope: ScopeCaller, Action: "access.whoami",
		signature: api.Cluster.WhoAmI,
		handler:   h.unindexedRead(func(ctx context.Context) (any, error) { return h.cluster.WhoAmI(ctx) }),
	}, {
		Pattern: "GET /v1/access/why", summary: "Check whether a user has a capability",
		Scope: ScopeCaller, Action: "access.why",
		signature: api.Cluster.ExplainAccess, query: "who capability namespace",
		handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			v := r.URL.Query()
			q := api.AccessQuery{Who: v.Get("who"), Capability: api.Capability(v.Get("capability")),
				Namespace: v.Get("namespace")}
			h.unindexedRead(func(ctx context.Context) (any, error) { return h.cluster.ExplainAccess(ctx, q) })(w, r)
		}),
	}}
}

// ListGrants implements api.Access.
func (c *Client) ListGrants(ctx context.Context, q api.Query) ([]api.Grant, api.ReadMeta, error) {
	return get[[]api.Grant](ctx, c, "/v1/access/grants", q)
}

// GrantRole implements api.Access.
func (c *Client) GrantRole(ctx context.Context, r api.GrantRequest, w api.WriteMeta) (*api.Grant, error) {
	return post[*api.Grant](ctx, c, "/v1/access/grants", r, w)
}

// RevokeRoles implements api.Access.
func (c *Client) RevokeRoles(ctx context.Context, r api.RevokeRequest, w api.WriteMeta) (*api.Revocation, error) {
	return post[*api.Revocation](ctx, c, "/v1/access/grants/revoke", r, w)
}

// ExplainAccess implements api.Access.
func (c *Client) ExplainAccess(ctx context.Context, q api.AccessQuery) (*api.AccessDecision, error) {
	v := url.Values{"who": {q.Who}, "capability": {string(q.Capability)}, "namespace": {q.Namespace}}
	d, _, err := get[*api.AccessDecision](ctx, c, "/v1/access/why?"+v.Encode(), api.Query{})
	return d, err
}

// WhoAmI implements api.Access.
func (c *Client) WhoAmI(ctx context.Context) (*api.CallerInfo, error) {
	info, _, err := get[*api.CallerInfo](ctx, c, "/v1/access/whoami", api.Query{})
	return info, err
}
