package httpapi

import (
	"cmp"
	"context"
	"net/http"
	"strconv"

	"cube/api"
	"cube/internal/lib/httpio"
)

func (h *handler) routingRoutes(service api.Routing) []Route {
	return []Route{{
		Pattern: "GET /v1/routes", summary: "List routes and exposed ports",
		Capability: api.CapRead, Scope: ScopeFiltered, Action: "route.list",
		handler: listAll(h, service.ListRoutes),
	}, {
		Pattern: "GET /v1/services", summary: "List services",
		Capability: api.CapRead, Scope: ScopeFiltered, Action: "service.list",
		handler: listAll(h, service.ListServices),
	}, {
		Pattern: "GET /v1/jobs/{name}/services", summary: "List a job's services",
		Capability: api.CapRead, Scope: ScopeName, Action: "job.read",
		handler: list(h, "name", service.JobServices),
	}, {
		Pattern: "POST /v1/jobs/{name}/maintenance", summary: "Start or end maintenance for a job's host",
		Capability: api.CapRun, Scope: ScopeName, Action: "route.maintenance",
		handler: writeBody("name", service.SetMaintenance),
	}, {
		Pattern: "GET /v1/jobs/{name}/access-log", summary: "Get the latest requests to a job's host",
		Capability: api.CapLogs, Scope: ScopeName, Action: "route.logs",
		signature: service.AccessLog, query: "host tail:integer cursor",
		handler: accessLog(service),
	}}
}

func (h *handler) edgeDNSRoutes(service api.EdgeDNS) []Route {
	return []Route{{
		Pattern: "POST /v1/routes/adopt", summary: "Take over a DNS name from another cluster",
		Capability: api.CapOperator, Scope: ScopeCluster, Action: "route.adopt",
		handler: writeBody("", withoutID(service.AdoptEdgeName)),
	}}
}

func accessLog(service api.Routing) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		write(func(ctx context.Context, r *http.Request, _ api.WriteMeta) (*api.AccessLog, error) {
			values := r.URL.Query()
			tail, err := strconv.Atoi(cmp.Or(values.Get("tail"), "0"))
			if err != nil {
				return nil, api.Errorf(api.CodeInvalid, "tail must be a number")
			}
			q := api.AccessLogQuery{Host: values.Get("host"), Tail: tail, Cursor: values.Get("cursor")}
			return service.AccessLog(ctx, httpio.Param(r, "name"), q)
		})(w, r)
	}
}
