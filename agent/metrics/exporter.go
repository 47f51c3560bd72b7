package metrics

import (
	"net/http"

	"cube/agent/server"
	"cube/client"
)

// Exporter answers scrapes with the series that the caller can see. It is safe for concurrent use.
type Exporter struct {
	timings  Timings
	server   *server.Server
	client   *client.Client
	requests *requestMetrics // nil without a server
}

// NewExporter returns the exporter of an agent. s or c is nil if the agent doesn't have that role.
func NewExporter(t Timings, s *server.Server, c *client.Client) *Exporter {
	e := &Exporter{timings: t, server: s, client: c}
	if s != nil {
		e.requests = newRequestMetrics()
	}
	return e
}

// CountRequests is middleware that counts and times API requests. It requires a server.
func (e *Exporter) CountRequests(next http.Handler) http.Handler { return e.requests.count(next) }

// ServeAgent serves the metrics of this agent's server and client.
func (e *Exporter) ServeAgent(w http.ResponseWriter, r *http.Request) {
	var sources []metricsSource
	if e.server != nil {
		sources = append(sources, e.serverMetrics)
	}
	if e.client != nil {
		sources = append(sources, e.clientMetrics)
	}
	e.serveMetrics(w, r, sources...)
}

// ServeServer serves only the server's metrics.
func (e *Exporter) ServeServer(w http.ResponseWriter, r *http.Request) {
	e.serveMetrics(w, r, e.serverMetrics)
}

// ServeClient serves only the client's metrics.
func (e *Exporter) ServeClient(w http.ResponseWriter, r *http.Request) {
	e.serveMetrics(w, r, e.clientMetrics)
}
