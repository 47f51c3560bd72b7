package rest

import (
	"context"
	"net/url"

	"cube/api"
)

// ListGrants returns the grants that have not expired. [api.Query.Prefix] filters by [api.Grant.Who].
func (c *Client) ListGrants(ctx context.Context, q api.Query) ([]api.Grant, api.ReadMeta, error) {
	return get[[]api.Grant](ctx, c, "/v1/access/grants", q)
}

// GrantRole gives somebody a role, in one namespace or in all.
func (c *Client) GrantRole(ctx context.Context, r api.GrantRequest, w api.WriteMeta) (*api.Grant, error) {
	return post[*api.Grant](ctx, c, "/v1/access/grants", r, w)
}

// RevokeRoles removes the selected grants. It returns [api.CodeNotFound] if there is nothing to revoke.
func (c *Client) RevokeRoles(ctx context.Context, r api.RevokeRequest, w api.WriteMeta) (*api.Revocation, error) {
	return post[*api.Revocation](ctx, c, "/v1/access/grants/revoke", r, w)
}

// ExplainAccess says whether somebody may do something, and why. It requires [api.CapAccess], except when callers are
// checking their own access.
func (c *Client) ExplainAccess(ctx context.Context, q api.AccessQuery) (*api.AccessDecision, error) {
	v := url.Values{"who": {q.Who}, "capability": {string(q.Capability)}, "namespace": {q.Namespace}}
	d, _, err := get[*api.AccessDecision](ctx, c, "/v1/access/why?"+v.Encode(), api.Query{})
	return d, err
}

// WhoAmI returns the caller's name and roles.
func (c *Client) WhoAmI(ctx context.Context) (*api.CallerInfo, error) {
	info, _, err := get[*api.CallerInfo](ctx, c, "/v1/access/whoami", api.Query{})
	return info, err
}
