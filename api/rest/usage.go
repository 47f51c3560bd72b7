package rest

import (
	"context"
	"net/http"
	"net/url"

	"cube/api"
)

// usage returns measured resource usage for the instances selected by the job, node and allocation query parameters,
// each of which may be repeated.
func (h *handler) usage(w http.ResponseWriter, r *http.Request) {
	v := r.URL.Query()
	q := api.UsageQuery{Jobs: v["job"], Nodes: v["node"], Allocations: v["allocation"], Stale: isSet(v, "stale")}
	for i, job := range q.Jobs {
		q.Jobs[i] = api.CanonicalName(job)
	}
	if len(q.Jobs)+len(q.Nodes)+len(q.Allocations) == 0 {
		WriteError(w, api.Errorf(api.CodeInvalid, "a job, node or allocation query parameter is required"))
		return
	}
	report, err := h.cluster.Usage(r.Context(), q)
	if err != nil {
		WriteError(w, err)
		return
	}
	writeJSON(w, http.StatusOK, report)
}

// Usage implements api.UsageReader.
func (c *Client) Usage(ctx context.Context, q api.UsageQuery) (*api.UsageReport, error) {
	v := url.Values{"job": q.Jobs, "node": q.Nodes, "allocation": q.Allocations}
	if q.Stale {
		v.Set("stale", "true")
	}
	report, _, err := get[*api.UsageReport](ctx, c, "/v1/usage?"+v.Encode(), api.Query{})
	return report, err
}
