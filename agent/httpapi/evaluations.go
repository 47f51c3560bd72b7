package httpapi

import "cube/api"

func (h *handler) evaluationRoutes(service api.Evaluations) []Route {
	return []Route{{
		Pattern: "GET /v1/evaluations", summary: "List evaluations",
		Capability: api.CapRead, Scope: ScopeFiltered, Action: "evaluation.list",
		handler: listAll(h, service.ListEvaluations),
	}, {
		Pattern: "GET /v1/evaluations/{id}", summary: "Get an evaluation",
		Capability: api.CapRead, Scope: ScopeFiltered, Action: "evaluation.read",
		handler: read(h, "id", service.Evaluation),
	}}
}
