package agent

import (
	"context"
	"io"
	"net/http"
	"time"

	"cube/api"
	"cube/api/rest"
)

const (
	maxNodeMetrics     = 1 << 20 // bytes
	nodeMetricsTimeout = 10 * time.Second
)

// clusterMetrics serves a server's own metrics or, with ?node=NAME, those of a node. Scraping nodes through the servers
// means that a node needs no open port and never sees the scraper's token.
func (a *Agent) clusterMetrics() http.Handler {
	own := a.metrics()
	isOwn := func(r *http.Request) bool { return !r.URL.Query().Has("node") }
	serve := func(w http.ResponseWriter, r *http.Request) {
		if isOwn(r) {
			own.ServeHTTP(w, r)
			return
		}
		text, err := a.fetchNodeMetrics(r.Context(), r.URL.Query().Get("node"))
		if err != nil {
			rest.WriteError(w, err)
			return
		}
		w.Header().Set("Content-Type", metricsContentType)
		w.Write(text) // An error means that the scraper has disconnected.
	}
	return &forwarder{leadership: a.server, local: isOwn, next: recheckToken(a.server, http.HandlerFunc(serve))}
}

func (a *Agent) fetchNodeMetrics(ctx context.Context, nameOrID string) ([]byte, error) {
	rt, err := a.server.RouteToNode(nameOrID)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, nodeMetricsTimeout)
	defer cancel()
	body, err := rest.NewTransportClient(rt).Download(ctx, "/v1/metrics")
	if err != nil {
		return nil, api.Errorf(api.CodeUnavailable, "failed to get metrics from node %s: %v", nameOrID, err)
	}
	defer body.Close()
	return io.ReadAll(io.LimitReader(body, maxNodeMetrics))
}

// nodeMetrics handles fetchNodeMetrics requests on the node. The node doesn't know the caller's identity, so it treats
// the caller as having no roles. This matters if the agent is also the leader, because the leader's metrics include the
// addresses of the backup stores.
func (a *Agent) nodeMetrics() http.Handler {
	own := a.metrics()
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		own.ServeHTTP(w, r.WithContext(api.WithPermissions(r.Context(), &api.Permissions{})))
	})
}
