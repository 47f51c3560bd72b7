package httpapi

import (
	"context"
	"net/http"
	"net/url"

	"cube/api"
	"cube/internal/lib/httpio"
)

func (h *handler) statusRoutes(service api.StatusReader) []Route {
	return []Route{{
		Pattern: "GET /v1/status", summary: "Get the cluster's status",
		Capability: api.CapRead, Scope: ScopeFiltered, Action: "cluster.read",
		handler: readAll(h, service.ClusterStatus),
	}, {
		Pattern: "GET /v1/problems", summary: "List all problems, or those of a job, a node or all nodes",
		Capability: api.CapRead, Scope: ScopeFiltered, Action: "cluster.read",
		signature: service.Problems, query: "job node nodes:boolean",
		handler: readFiltered(h, "", parseProblemFilter,
			func(ctx context.Context, _ string, f api.ProblemFilter,
				q api.Query) (*api.ProblemList, api.ReadMeta, error) {
				return service.Problems(ctx, f, q)
			}),
	}, {
		Pattern: "GET /v1/operator/doctor", summary: "Check all servers and nodes",
		Capability: api.CapNode, Scope: ScopeCluster, Action: "cluster.doctor", forwarding: forwardIfPossible,
		signature: service.Diagnose, query: "ignore:array",
		handler: diagnose(service),
	}, {
		Pattern: "GET /v1/search", summary: "Search jobs, tasks, nodes, instances, routes and the names of secrets",
		Capability: api.CapRead, Scope: ScopeFiltered, Action: "cluster.search",
		signature: service.Search, query: "q stale:boolean", neverBlocks: true,
		handler: search(service),
	}}
}

func parseProblemFilter(v url.Values) (api.ProblemFilter, error) {
	f := api.ProblemFilter{Job: api.CanonicalName(v.Get("job")), Node: v.Get("node"), Nodes: httpio.IsSet(v, "nodes")}
	switch f {
	case api.ProblemFilter{Job: f.Job}, api.ProblemFilter{Node: f.Node}, api.ProblemFilter{Nodes: true}:
		return f, nil
	}
	return f, api.Errorf(api.CodeInvalid, "set at most one of job, node and nodes")
}

func diagnose(service api.StatusReader) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		report, err := service.Diagnose(r.Context(), api.DoctorRequest{Ignore: r.URL.Query()["ignore"]})
		if err != nil {
			httpio.WriteError(w, err)
			return
		}
		httpio.WriteJSON(w, http.StatusOK, report)
	}
}

func search(service api.StatusReader) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		v := r.URL.Query()
		results, meta, err := service.Search(r.Context(), v.Get("q"), api.Query{Stale: httpio.IsSet(v, "stale")})
		var body []byte
		if err == nil {
			body, err = httpio.EncodeJSON(append([]api.SearchResult{}, results...))
		}
		if err != nil {
			httpio.WriteError(w, err)
			return
		}
		response{body, meta}.send(w)
	}
}
