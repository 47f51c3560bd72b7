package httpapi

import (
	"context"

	"cube/api"
)

func (h *handler) settingsRoutes(service api.ClusterSettings) []Route {
	return []Route{{
		Pattern: "GET /v1/operator/settings", summary: "Get the cluster's settings, without their credentials",
		Capability: api.CapOperator, Scope: ScopeCluster, Action: "settings.read",
		handler: read(h, "", func(ctx context.Context, _ string, q api.Query) (*api.Settings, api.ReadMeta, error) {
			return service.Settings(ctx, q)
		}),
	}, {
		Pattern: "POST /v1/operator/settings/plan", summary: "Preview a change of the cluster's settings",
		Capability: api.CapOperator, Scope: ScopeCluster, Action: "settings.plan",
		handler: writeBody("", withoutMeta(service.PlanSettings)),
	}, {
		Pattern: "POST /v1/operator/settings", summary: "Replace the cluster's settings",
		Capability: api.CapOperator, Scope: ScopeCluster, Action: "settings.apply",
		handler: writeBody("", withoutID(service.ApplySettings)),
	}}
}
