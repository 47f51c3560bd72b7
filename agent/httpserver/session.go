package httpserver

import (
	"context"
	"net/http"

	"github.com/go-chi/chi/v5"

	"cube/agent/metrics"
	"cube/agent/server"
	"cube/agent/server/core/dispatcher"
	"cube/api"
	"cube/internal/lib/httpio"
	"cube/internal/protocol/rpc"
	"cube/internal/protocol/session"
)

// sessionHandler returns a server's handler for sessions with other agents. In addition to the API routes, it serves
// internal RPCs and relays requests to nodes.
func sessionHandler(s *server.Server, routes http.Handler) session.Handler {
	record := s.Audit.RecordRefusal
	internal := chi.NewRouter()
	internal.Handle("/v1/relay/{node}/*", auditNodeRequests(record, "relay", relay(s.Dispatcher)))
	internal.Handle(rpc.PathImageSource+"*",
		auditNodeRequests(record, "images", rpc.NewImageSourceHandler(s.Images, sender)))
	internal.Handle(rpc.PathImagePeer+"*",
		auditNodeRequests(record, "images", rpc.NewImagePeerHandler(s.Images, sender)))
	routes = authenticateSession(sender, record, routes)
	internal.Mount("/", routes)
	// If chi doesn't recognize the HTTP method, let the main handler reject the request.
	internal.MethodNotAllowed(routes.ServeHTTP)
	dispatch := func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get(headerCaller) != "" { // a user's request never reaches the internal routes, whatever its path
			routes.ServeHTTP(w, r)
			return
		}
		internal.ServeHTTP(w, r)
	}
	calls := auditNodeCalls(record, rpc.NewHandler(s.NodeCalls(), s.PeerCalls(), sender))
	return session.Handler{HTTP: http.HandlerFunc(dispatch), Call: calls}
}

// sender returns the role and ID of the agent that opened the request's session. If there is no session, it returns the
// client role and an empty ID, which doesn't grant access to any node.
func sender(ctx context.Context) (api.Role, string) {
	hello, ok := session.From(ctx)
	if !ok {
		return api.RoleClient, ""
	}
	return hello.Role, hello.Sender
}

// relay forwards requests from other servers to a node that has a session with this server. The path is
// /v1/relay/NODE/PATH.
func relay(s *dispatcher.Service) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		if role, _ := sender(r.Context()); role != api.RoleServer {
			httpio.WriteError(w, api.Errorf(api.CodeForbidden, "only servers can relay requests"))
			return
		}
		node := chi.URLParam(r, "node")
		rt, ok := s.NodeTransport(node)
		if !ok {
			httpio.WriteError(w, api.Errorf(api.CodeUnavailable, "node %s is not connected to this server", node))
			return
		}
		out := outgoingRequest(r, r.Body)
		out.URL.Path = "/" + chi.URLParam(r, "*")
		out.URL.RawPath = ""
		resp, err := rt.RoundTrip(out)
		if err != nil {
			abortIfGone(r)
			httpio.WriteError(w, api.Errorf(api.CodeUnavailable, "failed to reach node %s: %w", node, err))
			return
		}
		defer resp.Body.Close()
		copyResponse(w, r, resp)
	}
}

// NodeHandler returns a node's handler for the requests that servers send over its session. When a server relays a
// scrape, the node doesn't learn who the caller is, only which namespaces the caller can read.
func NodeHandler(worker rpc.Worker, e *metrics.Exporter) http.Handler {
	scrape := func(w http.ResponseWriter, r *http.Request) {
		var p api.Permissions
		for _, namespace := range r.URL.Query()["namespace"] {
			p.Grants = append(p.Grants, api.Grant{Role: api.RoleViewer, Namespace: namespace})
		}
		e.ServeClient(w, r.WithContext(api.WithPermissions(r.Context(), &p)))
	}
	return withMetrics(http.HandlerFunc(scrape), rpc.NewWorkerHandler(worker))
}

// A node that makes requests on behalf of other machines has probably been compromised, so operators need to know. The
// entries contain no node-controlled data, so repeated attempts are merged into one line.

// auditNodeCalls records unauthorized RPCs from nodes in the audit log.
func auditNodeCalls(record func(api.AuditEntry), next rpc.CallFunc) rpc.CallFunc {
	return func(ctx context.Context, method string, body []byte) ([]byte, error) {
		answer, err := next(ctx, method, body)
		if api.CodeOf(err) == api.CodeForbidden { // unknown methods have a different code
			recordNodeCall(ctx, record, method)
		}
		return answer, err
	}
}

// auditNodeRequests is like auditNodeCalls, but for an internal HTTP route.
func auditNodeRequests(record func(api.AuditEntry), route string, next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if role, _ := sender(r.Context()); role != api.RoleServer { // relayed requests need the original writer
			w = forbiddenWatcher{w, func() { recordNodeCall(r.Context(), record, route) }}
		}
		next.ServeHTTP(w, r)
	})
}

func recordNodeCall(ctx context.Context, record func(api.AuditEntry), call string) {
	if role, id := sender(ctx); role != api.RoleServer {
		record(api.AuditEntry{Who: string(role) + "/" + id, Method: api.AuthCertificate, Action: "machine.call",
			Object: call, Detail: "nodes can only make requests for themselves"})
	}
}

// forbiddenWatcher is a ResponseWriter that invokes a callback before writing a 403 status.
type forbiddenWatcher struct {
	http.ResponseWriter
	forbidden func()
}

func (w forbiddenWatcher) WriteHeader(status int) {
	if status == http.StatusForbidden {
		w.forbidden()
	}
	w.ResponseWriter.WriteHeader(status)
}
