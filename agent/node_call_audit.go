package agent

import (
	"context"
	"net/http"

	"cube/api"
	"cube/internal/lib/rpc"
)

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
