package httpapi

import (
	_ "embed"
	"net/http"
)

const (
	mediaJSON   = "application/json"
	mediaLines  = "application/x-ndjson"
	mediaText   = "text/plain"
	mediaBinary = "application/octet-stream"
)

// openAPIDocument is written by 'make generate', because its descriptions come from comments in the source.
//
//go:embed openapi.json
var openAPIDocument []byte

func (h *handler) openAPIRoutes() []Route {
	return []Route{{
		Pattern: "GET /v1/openapi.json", summary: "Get this document",
		Scope: ScopeCaller, Action: "cluster.openapi", forwarding: neverForward,
		signature: returns[map[string]any],
		handler: http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Content-Type", mediaJSON)
			w.Write(openAPIDocument) // an error only means that the client has disconnected
		}),
	}}
}
