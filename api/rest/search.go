package rest

import (
	"context"
	"net/http"

	"cube/api"
)

func (h *handler) search(w http.ResponseWriter, r *http.Request) {
	v := r.URL.Query()
	results, meta, err := h.cluster.Search(r.Context(), v.Get("q"), api.Query{Stale: isSet(v, "stale")})
	var body []byte
	if err == nil {
		body, err = encodeJSON(append([]api.SearchResult{}, results...))
	}
	if err != nil {
		WriteError(w, err)
		return
	}
	response{body, meta}.send(w)
}

// Search implements api.Searcher.
func (c *Client) Search(ctx context.Context, text string, q api.Query) ([]api.SearchResult, api.ReadMeta, error) {
	v := queryValues(api.Query{Stale: q.Stale})
	v.Set("q", text)
	return get[[]api.SearchResult](ctx, c, "/v1/search?"+v.Encode(), api.Query{})
}
