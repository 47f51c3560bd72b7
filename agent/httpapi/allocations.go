package httpapi

import (
	"context"
	"io"
	"net/http"

	"cube/api"
	"cube/api/logmerge"
	"cube/internal/lib/httpio"
)

func (h *handler) allocationRoutes(service api.Allocations, logs logmerge.Source) []Route {
	return []Route{{
		Pattern: "GET /v1/allocations", summary: "List instances",
		Capability: api.CapRead, Scope: ScopeFiltered, Action: "instance.list",
		query:   pagingParameters,
		handler: listAll(h, service.ListAllocations),
	}, {
		Pattern: "GET /v1/allocations/{id}", summary: "Get an instance",
		Capability: api.CapRead, Scope: ScopeFiltered, Action: "instance.read",
		handler: read(h, "id", service.Allocation),
	}, {
		Pattern: "POST /v1/allocations/{id}/stop", summary: "Replace an instance",
		Capability: api.CapRun, Scope: ScopeFiltered, Action: "instance.stop",
		handler: writeOptions("id", service.StopAllocation),
	}, {
		Pattern: "GET /v1/allocations/{id}/logs", summary: "Read an instance's logs",
		Capability: api.CapLogs, limited: api.CapRun, Scope: ScopeFiltered, Action: "instance.logs",
		signature: service.Logs, media: mediaText, query: logParameters + " run:integer",
		handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			httpio.ServeLogs(w, r, func(ctx context.Context, req api.LogRequest) (io.ReadCloser, error) {
				source := limitedLogSource{Source: logs, open: &h.logStreams}
				return source.Logs(ctx, httpio.Param(r, "id"), req)
			})
		}),
	}, {
		Pattern: "GET /v1/jobs/{name}/logs", summary: "Read the merged logs of a job",
		Capability: api.CapLogs, Scope: ScopeName, Action: "job.logs",
		signature: returns[JobLogLine], media: mediaLines,
		query:   logParameters + " task instance:integer allocation until",
		handler: h.jobLogs(logs),
	}, {
		Pattern: "POST /v1/allocations/{id}/exec", summary: "Run a command in an instance",
		Capability: api.CapExec, Scope: ScopeFiltered, Action: "instance.exec",
		signature: service.Exec, body: requiredBody, upgrades: true,
		handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			httpio.ServeExec(w, r, func(ctx context.Context, req api.ExecRequest) (io.ReadWriteCloser, error) {
				return service.Exec(ctx, httpio.Param(r, "id"), req)
			})
		}),
	}}
}

func (h *handler) usageRoutes(service api.UsageReader) []Route {
	return []Route{{
		Pattern: "GET /v1/usage", summary: "Get the resource usage of instances",
		Capability: api.CapRead, Scope: ScopeFiltered, Action: "instance.usage",
		signature: service.Usage, query: "job:array node:array allocation:array stale:boolean",
		handler: usage(service),
	}}
}

// usage returns measured resource usage for the instances selected by the job, node and allocation query parameters,
// each of which may be repeated.
func usage(service api.UsageReader) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		v := r.URL.Query()
		q := api.UsageQuery{Jobs: v["job"], Nodes: v["node"], Allocations: v["allocation"],
			Stale: httpio.IsSet(v, "stale")}
		for i, job := range q.Jobs {
			q.Jobs[i] = api.CanonicalName(job)
		}
		if len(q.Jobs)+len(q.Nodes)+len(q.Allocations) == 0 {
			httpio.WriteError(w, api.Errorf(api.CodeInvalid, "a job, node or allocation query parameter is required"))
			return
		}
		report, err := service.Usage(r.Context(), q)
		if err != nil {
			httpio.WriteError(w, err)
			return
		}
		httpio.WriteJSON(w, http.StatusOK, report)
	}
}
