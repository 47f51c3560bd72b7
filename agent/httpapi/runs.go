package httpapi

import (
	"net/http"

	"cube/api"
	"cube/internal/lib/httpio"
)

func (h *handler) runRoutes(service api.Runs) []Route {
	return []Route{{
		Pattern: "GET /v1/jobs/{name}/offers", summary: "List the nodes that could take a run",
		Capability: api.CapRead, Scope: ScopeName, Action: "job.read",
		query:   pagingParameters,
		handler: read(h, "name", service.JobOffers),
	}, {
		Pattern: "GET /v1/jobs/{name}/runs", summary: "List a job's runs",
		Capability: api.CapRead, Scope: ScopeName, Action: "job.read",
		query:   pagingParameters,
		handler: list(h, "name", service.JobRuns),
	}, {
		Pattern: "GET /v1/jobs/{name}/results", summary: "List the runs that have finished after the index",
		Capability: api.CapRead, Scope: ScopeName, Action: "job.read",
		signature: service.JobResults,
		handler:   h.jobResults(service),
	}}
}

// jobResults can't use sharedReads, which assumes that the index only says when to answer. On this route, the index
// also selects the runs.
func (h *handler) jobResults(service api.Runs) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		var out response
		var runs []api.Run
		q, err := parseQuery(r.URL.Query())
		if err == nil {
			runs, out.meta, err = service.JobResults(r.Context(), httpio.Param(r, "name"), q)
		}
		if err == nil {
			out.body, err = h.encode(r.Context(), runs)
		}
		if r.Context().Err() != nil {
			err = whyCanceled(r.Context())
		}
		if err != nil {
			httpio.WriteError(w, err)
			return
		}
		out.send(w)
	}
}
