package httpapi

import (
	"cmp"
	"context"
	"net/http"
	"time"

	"cube/api"
	"cube/api/brief"
	"cube/internal/lib/httpio"
)

func (h *handler) chartRoutes(service api.ChartReader) []Route {
	return []Route{{
		Pattern: "GET /v1/jobs/{name}/charts", summary: "Get a job's usage and traffic over time",
		Capability: api.CapRead, Scope: ScopeName, Action: "job.read", query: "last",
		handler: readCharts("name", service.JobCharts),
	}, {
		Pattern: "GET /v1/nodes/{id}/charts", summary: "Get a node's usage over time",
		Capability: api.CapRead, Scope: ScopeFiltered, Action: "node.read", query: "last",
		handler: readCharts("id", service.NodeCharts),
	}}
}

func readCharts(key string, f func(context.Context, string, time.Duration) (*api.Charts, error)) typedHandler {
	serve := func(w http.ResponseWriter, r *http.Request) {
		text := cmp.Or(r.URL.Query().Get("last"), "1h")
		last, err := brief.ParseDuration(text)
		if err != nil || last < time.Minute || last > api.MaxChartRange {
			httpio.WriteError(w, api.Errorf(api.CodeInvalid, "last must be between 1m and 24h, got %.40q", text))
			return
		}
		charts, err := f(r.Context(), httpio.Param(r, key), last)
		if err != nil {
			httpio.WriteError(w, err)
			return
		}
		httpio.WriteJSON(w, http.StatusOK, charts)
	}
	return typedHandler{serve, f, noBody}
}

// pathRoutes requires the same capability as logs, because a request's path can name people and documents.
func (h *handler) pathRoutes(service api.PathReader) []Route {
	return []Route{{
		Pattern: "GET /v1/jobs/{name}/paths", summary: "Get a job's slowest and most failing paths",
		Capability: api.CapLogs, Scope: ScopeName, Action: "route.logs", signature: service.JobPaths,
		handler: write(func(ctx context.Context, r *http.Request, _ api.WriteMeta) (*api.Paths, error) {
			return service.JobPaths(ctx, httpio.Param(r, "name"))
		}),
	}}
}
