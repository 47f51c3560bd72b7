package httpapi

import (
	"iter"
	"net/http"

	"cube/api"
	"cube/internal/lib/httpio"
)

func (h *handler) logSearchRoutes(service api.LogSearcher) []Route {
	return []Route{{
		Pattern: "GET /v1/jobs/{name}/log-search", summary: "Search the logs of a job's running and past instances",
		Capability: api.CapLogs, Scope: ScopeName, Action: "job.logs",
		signature: returns[api.LogEntry], media: mediaLines,
		query: "grep context:integer since until tail:integer stream part task instance:integer allocation",
		handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			httpio.ServeLogSearch(w, r, func(q api.LogSearch) (iter.Seq[api.LogEntry], error) {
				return service.SearchLogs(r.Context(), httpio.Param(r, "name"), q)
			})
		}),
	}}
}
