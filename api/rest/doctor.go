package rest

import (
	"context"
	"net/http"
	"net/url"

	"cube/api"
)

const pathFacts = "/v1/worker/facts"

// maxFactsBody is the maximum size of a node's facts, in bytes. The limit is low because the leader decodes responses
// from many nodes at once.
const maxFactsBody = 64 << 10

var methodServerFacts = newJSONMethod[struct{}, api.MachineFacts]("server-facts")

func (h *handler) diagnose(w http.ResponseWriter, r *http.Request) {
	report, err := h.cluster.Diagnose(r.Context(), api.DoctorRequest{Ignore: r.URL.Query()["ignore"]})
	if err != nil {
		WriteError(w, err)
		return
	}
	writeJSON(w, http.StatusOK, report)
}

// Diagnose implements api.Doctor.
func (c *Client) Diagnose(ctx context.Context, r api.DoctorRequest) (*api.DoctorReport, error) {
	query := url.Values{"ignore": r.Ignore}.Encode()
	report, _, err := get[*api.DoctorReport](ctx, c, "/v1/operator/doctor?"+query, api.Query{})
	return report, err
}

func (w worker) Facts(ctx context.Context, r *api.FactsRequest) (*api.MachineFacts, error) {
	return callWithLimit[api.FactsRequest, api.MachineFacts](ctx, w.internalClient, pathFacts, r, maxFactsBody)
}

func (p peer) ServerFacts(ctx context.Context, in *struct{}) (*api.MachineFacts, error) {
	return methodServerFacts.call(ctx, p.call, in)
}
