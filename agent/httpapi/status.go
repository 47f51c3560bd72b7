package httpapi

import (
	"net/http"

	"cube/api"
	"cube/internal/lib/httpio"
)

func (h *handler) statusRoutes(service api.StatusReader) []Route {
	return []Route{{
		Pattern: "GET /v1/status", summary: "Get the cluster's status",
		Capability: api.CapRead, Scope: ScopeFiltered, Action: "cluster.read",
		handler: readAll(h, service.ClusterStatus),
	}, {
		Pattern: "GET /v1/operator/doctor", summary: "Check all servers and nodes",
		Capability: api.CapNode, Scope: ScopeCluster, Action: "cluster.doctor", forwarding: forwardIfPossible,
		signature: service.Diagnose, query: "ignore:array",
		handler: diagnose(service),
	}, {
		Pattern: "GET /v1/search", summary: "Search jobs, nodes, instances and routes",
		Capability: api.CapRead, Scope: ScopeFiltered, Action: "cluster.search",
		signature: service.Search, query: "q stale:boolean", neverBlocks: true,
		handler: search(service),
	}}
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
