package httpapi

import (
	"context"
	"net/http"

	"cube/api"
	"cube/api/rest"
	"cube/internal/lib/httpio"
)

func (h *handler) planRoutes() []Route {
	return []Route{{
		Pattern: "POST /v1/plan", summary: "Preview the changes to a job",
		Capability: api.CapRun, Scope: ScopeFiltered, Action: "job.plan",
		signature: api.Cluster.PlanJobs, body: requiredBody,
		handler: http.HandlerFunc(h.planJobs),
	}, {
		Pattern: "POST /v1/simulate", summary: "Simulate changes to the cluster",
		Capability: api.CapRead, Scope: ScopeCluster, Action: "cluster.simulate", forwarding: forwardUnlessStale,
		signature: api.Cluster.Simulate, body: requiredBody, query: "stale:boolean",
		handler: http.HandlerFunc(h.simulate),
	}, {
		Pattern: "GET /v1/jobs/{name}/explain", summary: "Explain where a job's instances can run",
		Capability: api.CapRead, Scope: ScopeName, Action: "job.read",
		signature: api.Cluster.ExplainJob,
		handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			d, err := h.cluster.ExplainJob(r.Context(), httpio.Param(r, "name"))
			if err != nil {
				httpio.WriteError(w, err)
				return
			}
			httpio.WriteJSON(w, http.StatusOK, d)
		}),
	}}
}

func (h *handler) planJobs(w http.ResponseWriter, r *http.Request) {
	write(func(ctx context.Context, r *http.Request, _ api.WriteMeta) (*api.Forecast, error) {
		s, err := readSubmission(w, r)
		if err != nil {
			return nil, err
		}
		return h.cluster.PlanJobs(ctx, s)
	})(w, r)
}

// simulate handles simulation requests. They use POST but are read-only, so any server can handle them if the "stale"
// query parameter is set.
func (h *handler) simulate(w http.ResponseWriter, r *http.Request) {
	write(func(ctx context.Context, r *http.Request, _ api.WriteMeta) (*api.Simulation, error) {
		q, err := parseQuery(r.URL.Query())
		if err != nil {
			return nil, err
		}
		var req api.SimulationRequest
		if err := httpio.ReadJSON(w, r, &req); err != nil {
			return nil, err
		}
		s, meta, err := h.cluster.Simulate(ctx, req, q)
		if err == nil && meta.Stale {
			w.Header().Set(rest.HeaderStale, "true")
		}
		return s, err
	})(w, r)
}
