package httpapi

import (
	"context"
	"net/http"

	"cube/api"
	"cube/api/rest"
	"cube/internal/lib/httpio"
)

func (h *handler) planRoutes(service api.DryRuns) []Route {
	return []Route{{
		Pattern: "POST /v1/plan", summary: "Preview the changes to a job",
		Capability: api.CapRun, Scope: ScopeFiltered, Action: "job.plan",
		signature: service.PlanJobs, body: requiredBody,
		handler: planJobs(service),
	}, {
		Pattern: "POST /v1/simulate", summary: "Simulate changes to the cluster",
		Capability: api.CapRead, Scope: ScopeCluster, Action: "cluster.simulate", forwarding: forwardUnlessStale,
		signature: service.Simulate, body: requiredBody, query: "stale:boolean",
		handler: simulate(service),
	}, {
		Pattern: "GET /v1/jobs/{name}/explain", summary: "Explain where a job's instances can run",
		Capability: api.CapRead, Scope: ScopeName, Action: "job.read",
		signature: service.ExplainJob,
		handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			d, err := service.ExplainJob(r.Context(), httpio.Param(r, "name"))
			if err != nil {
				httpio.WriteError(w, err)
				return
			}
			httpio.WriteJSON(w, http.StatusOK, d)
		}),
	}}
}

func planJobs(service api.DryRuns) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		write(func(ctx context.Context, r *http.Request, _ api.WriteMeta) (*api.Forecast, error) {
			s, err := readSubmission(w, r)
			if err != nil {
				return nil, err
			}
			return service.PlanJobs(ctx, s)
		})(w, r)
	}
}

// simulate handles simulation requests. They use POST but are read-only, so any server can handle them if the "stale"
// query parameter is set.
func simulate(service api.DryRuns) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		write(func(ctx context.Context, r *http.Request, _ api.WriteMeta) (*api.Simulation, error) {
			q, err := parseQuery(r.URL.Query())
			if err != nil {
				return nil, err
			}
			var req api.SimulationRequest
			if err := httpio.ReadJSON(w, r, &req); err != nil {
				return nil, err
			}
			s, meta, err := service.Simulate(ctx, req, q)
			if err == nil && meta.Stale {
				w.Header().Set(rest.HeaderStale, "true")
			}
			return s, err
		})(w, r)
	}
}
