package httpapi

import (
	"net/http"

	"cube/api"
	"cube/internal/lib/httpio"
)

func (h *handler) recoveryRoutes(service api.Recoveries) []Route {
	return []Route{{
		Pattern: "GET /v1/nodes/{id}/recovery", summary: "Plan the recovery of a lost node's volumes",
		Capability: api.CapNode, Scope: ScopeCluster, Action: "node.recover.plan",
		signature: returns[*api.NodeRecovery],
		handler: h.unindexedRead(func(r *http.Request) (any, error) {
			return service.PlanNodeRecovery(r.Context(), httpio.Param(r, "id"))
		}),
	}, {
		Pattern: "POST /v1/nodes/{id}/recovery", summary: "Recover a lost node's volumes",
		Capability: api.CapNode, Scope: ScopeCluster, Action: "node.recover",
		handler: writeOptions("id", service.RecoverNode),
	}}
}
