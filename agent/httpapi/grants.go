package httpapi

import (
	"net/http"

	"cube/api"
)

func (h *handler) grantRoutes(service api.Access) []Route {
	return []Route{{
		Pattern: "GET /v1/access/grants", summary: "List grants",
		Capability: api.CapAccess, Scope: ScopeCluster, Action: "access.list", safeForBrowsers: true,
		handler: listAll(h, service.ListGrants),
	}, {
		Pattern: "POST /v1/access/grants", summary: "Grant a role",
		Capability: api.CapAccess, Scope: ScopeCluster, Action: "access.grant",
		handler: writeBody("", withoutID(service.GrantRole)),
	}, {
		Pattern: "POST /v1/access/grants/revoke", summary: "Revoke roles",
		Capability: api.CapAccess, Scope: ScopeCluster, Action: "access.revoke",
		handler: writeBody("", withoutID(service.RevokeRoles)),
	}, {
		Pattern: "GET /v1/access/whoami", summary: "Get your name and grants",
		Scope: ScopeCaller, Action: "access.whoami",
		signature: service.WhoAmI,
		handler:   h.unindexedRead(func(r *http.Request) (any, error) { return service.WhoAmI(r.Context()) }),
	}, {
		Pattern: "GET /v1/access/why", summary: "Check whether a user has a capability",
		Scope: ScopeCaller, Action: "access.why",
		signature: service.ExplainAccess, query: "who capability namespace",
		handler: h.unindexedRead(func(r *http.Request) (any, error) {
			v := r.URL.Query()
			q := api.AccessQuery{Who: v.Get("who"), Capability: api.Capability(v.Get("capability")),
				Namespace: v.Get("namespace")}
			return service.ExplainAccess(r.Context(), q)
		}),
	}}
}
