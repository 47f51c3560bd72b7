package httpserver

import (
	"bytes"
	"compress/gzip"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"mime"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"time"

	"cube/agent/httpapi"
	"cube/api"
	"cube/api/rest"
	"cube/internal/lib/httpio"
)

const (
	maxNodeMetrics    = 4 << 20 // in bytes; twice the largest response expected from a node
	metricsHopTimeout = 10 * time.Second
)

// clusterMetrics serves the agent's own metrics or, with ?server=NAME or ?node=NAME, those of any server or node.
// Scraping through a server means that other agents need no open port and never see the scraper's token.
func (s *Server) clusterMetrics() http.Handler {
	serve := func(w http.ResponseWriter, r *http.Request) {
		var err error
		q := r.URL.Query()
		switch {
		case q.Has("node") && q.Has("server"):
			err = api.Errorf(api.CodeInvalid, "use either the node or the server parameter, not both")
		case q.Has("node"):
			err = s.serveNodeMetrics(w, r, q.Get("node"))
		case q.Has("server"):
			err = s.serveServerMetrics(w, r, q.Get("server"))
		default:
			s.cfg.Metrics.ServeAgent(w, r)
		}
		if err != nil {
			httpio.WriteError(w, err)
		}
	}
	// Only the leader knows which server a node is connected to.
	local := func(r *http.Request) bool { return !r.URL.Query().Has("node") }
	return s.forward(local, http.HandlerFunc(serve))
}

// serveServerMetrics doesn't involve the leader, because server metrics matter most when the cluster has no leader.
func (s *Server) serveServerMetrics(w http.ResponseWriter, r *http.Request, nameOrID string) error {
	id := nameOrID
	if id != s.serverID { // A server that is still joining is not in its own Raft configuration.
		var err error
		id, err = s.backend.Replica.FindServer(nameOrID)
		if err != nil {
			return err
		}
	}
	if id == s.serverID {
		s.cfg.Metrics.ServeServer(w, r)
		return nil
	}
	ctx, cancel := context.WithTimeout(r.Context(), metricsHopTimeout)
	defer cancel()
	out := outgoingRequest(r.WithContext(ctx), http.NoBody)
	out.ContentLength = 0
	out.URL.RawQuery = url.Values{"server": {id}}.Encode() // A server always handles requests for its own ID locally.
	setCallerHeader(out)
	resp, err := s.backend.Peers.Transport(id).RoundTrip(out)
	if err != nil {
		return api.Errorf(api.CodeUnavailable, "failed to get metrics from server %s: %v", nameOrID, err)
	}
	defer resp.Body.Close()
	copyResponse(w, r, resp)
	return nil
}

// serveNodeMetrics lets the node encode and compress the response, because the leader relays the scrapes of all nodes.
func (s *Server) serveNodeMetrics(w http.ResponseWriter, r *http.Request, nameOrID string) error {
	rt, err := s.backend.Dispatcher.RouteToNode(nameOrID)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(r.Context(), metricsHopTimeout)
	defer cancel()
	resp, err := rest.NewTransportClient(rt).NodeMetrics(ctx, readableNamespaces(api.PermissionsFrom(ctx)), r.Header)
	if err == nil {
		defer resp.Body.Close()
		err = relayNodeMetrics(w, resp)
	}
	if err != nil {
		return api.Errorf(api.CodeUnavailable, "failed to get metrics from node %s: %v", nameOrID, err)
	}
	return nil
}

// relayNodeMetrics writes nothing if it fails. It checks the response, so that a compromised node can neither serve a
// web page from the server's address nor exhaust the scraper's memory.
func relayNodeMetrics(w http.ResponseWriter, resp *http.Response) error {
	contentType, encoding := resp.Header.Get("Content-Type"), resp.Header.Get("Content-Encoding")
	formats := []string{"text/plain", "application/openmetrics-text", "application/vnd.google.protobuf"}
	if format, _, err := mime.ParseMediaType(contentType); err != nil || !slices.Contains(formats, format) {
		return fmt.Errorf("unexpected Content-Type %.40q", contentType)
	}
	body, err := readNodeMetrics(resp.Body, encoding)
	if err != nil {
		return err
	}
	w.Header().Set("Content-Type", contentType)
	w.Header().Set("X-Content-Type-Options", "nosniff")
	w.Header().Add("Vary", "Accept, Accept-Encoding")
	if encoding != "" {
		w.Header().Set("Content-Encoding", encoding)
	}
	w.Header().Set("Content-Length", strconv.Itoa(len(body)))
	w.WriteHeader(http.StatusOK)
	w.Write(body) // An error means that the scraper has disconnected.
	return nil
}

// readNodeMetrics returns the body as it was sent. It fails if the body is too large, compressed or not.
func readNodeMetrics(r io.Reader, encoding string) (_ []byte, err error) {
	var body bytes.Buffer
	plain := io.TeeReader(io.LimitReader(r, maxNodeMetrics+1), &body)
	switch encoding {
	case "":
	case "gzip":
		plain, err = gzip.NewReader(plain)
		if err != nil {
			return nil, err
		}
	default:
		return nil, fmt.Errorf("unexpected Content-Encoding %.40q", encoding)
	}
	size, err := io.Copy(io.Discard, io.LimitReader(plain, maxNodeMetrics+1))
	if size > maxNodeMetrics || body.Len() > maxNodeMetrics {
		return nil, fmt.Errorf("the response exceeds %s", api.FormatBytes(maxNodeMetrics))
	}
	return body.Bytes(), err
}

// readableNamespaces returns the namespaces that p can read. The result may include api.AllNamespaces.
func readableNamespaces(p *api.Permissions) (out []string) {
	for namespace := range p.ByNamespace() {
		if p.Allows(api.CapRead, namespace) {
			out = append(out, namespace)
		}
	}
	return out
}

// withMetrics serves /v1/metrics locally rather than forwarding it to the leader. All other requests are passed to the
// next handler. We avoid using a router here because it would answer some of those requests itself with a redirect or
// an empty response.
func withMetrics(metrics, next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/v1/metrics" {
			metrics.ServeHTTP(w, r)
			return
		}
		next.ServeHTTP(w, r)
	})
}

// metricsTargets lists all servers and nodes for Prometheus. Every target uses the request's host, because that is the
// only address we know Prometheus can reach. The address may belong to a load balancer or a tunnel.
func (s *Server) metricsTargets(w http.ResponseWriter, r *http.Request) {
	groups := []httpapi.TargetGroup{}
	for _, t := range s.backend.Status.MetricsTargets() {
		labels := map[string]string{"__metrics_path__": "/v1/metrics", "instance": t.Name, "cube_role": string(t.Role)}
		if t.Role == api.RoleServer {
			labels["__param_server"] = t.ID
		} else {
			labels["__param_node"] = t.ID
			labels["datacenter"] = t.Datacenter
		}
		groups = append(groups, httpapi.TargetGroup{Targets: []string{r.Host}, Labels: labels})
	}
	w.Header().Set("Content-Type", "application/json")
	json.NewEncoder(w).Encode(groups) // An error means that the scraper has disconnected.
}
