package httpapi

import (
	"context"
	"io"
	"net/http"
	"strings"
	"sync/atomic"
	"time"

	"cube/agent/server"
	"cube/agent/server/security/access"
	"cube/api"
	"cube/internal/lib/httpio"
	"cube/internal/lib/signal"
)

// Authority looks up permissions and maintains the audit log.
type Authority interface {
	// Permissions returns the caller's current permissions.
	Permissions(api.Caller) *api.Permissions
	// GrantsChanged returns a channel that is closed when any grant changes, or a namespace's host access.
	GrantsChanged() <-chan struct{}
	recorder
}

type recorder interface {
	// RecordAccess writes an audit entry. It returns nil once the entry has been committed and persisted to disk.
	RecordAccess(context.Context, api.AuditEntry) error
	// RecordRefusal records a denied request. It does not block.
	RecordRefusal(api.AuditEntry)
}

// AuthorityOf returns the Authority of a server.
func AuthorityOf(s *server.Server) Authority {
	return struct {
		*access.Service
		recorder
	}{s.Access, s.Audit}
}

// Guard passes a request to next only if the caller has the capability that the route requires. If the caller loses any
// permission while the request is running, the request's context is canceled. This ends event streams, logs, exec
// sessions and blocking queries.
func Guard(a Authority, route Route, next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method != http.MethodGet {
			r = r.WithContext(api.WithAudit(r.Context(), route.auditEntry(r)))
		}
		caller, known := api.CallerFrom(r.Context())
		if err := route.checkCaller(caller, known); err != nil {
			a.RecordRefusal(route.auditEntry(r))
			httpio.WriteError(w, err)
			return
		}
		if caller.Owner {
			next.ServeHTTP(w, r)
			return
		}
		serveRestricted(a, route, caller, next, w, r)
	})
}

// checkCaller refuses a caller for the way in which it has signed in, whatever its roles are.
func (r Route) checkCaller(caller api.Caller, known bool) error {
	cannotManage := func(how string) error {
		return api.Errorf(api.CodeForbidden, "credentials, machines and servers cannot be managed %s", how)
	}
	switch {
	case caller.SSO && r.deniedToSSO():
		return cannotManage("with single sign-on: log in with an invitation, or run the command on a server")
	case caller.Browser && r.deniedToBrowsers():
		return cannotManage("from a browser: use the CLI")
	case caller.Task && r.deniedToBrowsers():
		return cannotManage("with a task's token")
	case caller.Owner:
		return nil
	case !known, caller.Method == api.AuthNone && !r.Public:
		return api.Errorf(api.CodeUnauthenticated, "authentication is required")
	}
	return nil
}

func serveRestricted(a Authority, route Route, caller api.Caller, next http.Handler, w http.ResponseWriter,
	r *http.Request) {
	var object atomic.Pointer[string]
	w = &httpio.RefusalRecorder{ResponseWriter: w, Record: func(summary string) {
		e := route.auditEntry(r)
		if name := object.Load(); name != nil {
			e.Object = *name
		}
		e.Detail = summary
		a.RecordRefusal(e)
	}}
	p := a.Permissions(caller)
	if err := route.authorize(p, r); err != nil {
		httpio.WriteError(w, err)
		return
	}
	ctx, cancel := context.WithCancelCause(api.WithPermissions(r.Context(), p))
	defer cancel(nil)
	delay := watchAfter
	if route.Capability == api.CapExec {
		// Watch at once. Within watchAfter, the namespace could get host access and start an instance that uses it.
		delay = 0
	}
	watch := time.AfterFunc(delay, func() { cancelWhenRoleEnds(ctx, cancel, a, route, caller, p) })
	defer watch.Stop()
	r = r.WithContext(api.WithAuditObject(ctx, &object))
	r.Body = revocableBody{r.Body, ctx}
	next.ServeHTTP(w, r)
}

func (r Route) authorize(p *api.Permissions, req *http.Request) error {
	switch r.Scope {
	case ScopeCaller:
		return nil
	case ScopeFiltered:
		if r.limited != "" && p.AllowsAnywhere(r.limited) {
			return nil
		}
		return p.RequireAnywhere(r.Capability)
	case ScopeName:
		name := httpio.Param(req, "name")
		namespace, rest := api.SplitName(name)
		if api.CheckName(namespace) != nil || rest == "" || strings.Contains(rest, ":") {
			return api.Errorf(api.CodeInvalid, "invalid name %.80q: use NAME or NAMESPACE:NAME", name)
		}
		return p.Require(r.Capability, namespace)
	}
	return p.Require(r.Capability, api.AllNamespaces)
}

func (r Route) isReadOnly() bool { return r.Scope == ScopeCaller || r.Capability.IsReadOnly() }

func (r Route) auditEntry(req *http.Request) api.AuditEntry {
	caller, _ := api.CallerFrom(req.Context())
	return api.NewAuditEntry(caller, r.Action, httpio.Param(req, r.parameter()))
}

// watchAfter is how long a request runs before the server starts watching the caller's grants. Most requests finish
// much sooner.
const watchAfter = 250 * time.Millisecond

// cancelWhenRoleEnds cancels a request if the caller loses any of the permissions in p, which holds the permissions it
// had when the request started. The function returns early if ctx is done.
func cancelWhenRoleEnds(ctx context.Context, cancel context.CancelCauseFunc, a Authority, route Route,
	caller api.Caller, p *api.Permissions) {
	defer cancel(api.Errorf(api.CodeRoleEnded, "a role granted to %s was revoked or has expired", p.Who))
	for {
		changed := a.GrantsChanged()
		current := a.Permissions(caller)
		if marked := p.NewlyLockedOutOf(current.HostNamespaces); marked != "" && !route.isReadOnly() {
			cancel(api.Errorf(api.CodeRoleEnded, "namespace %s now has host access, which locks %s out", marked, p.Who))
			return
		}
		if !current.Includes(p.Grants) || !signal.Wait(ctx, changed, current.NextExpiry()) {
			return
		}
	}
}

// revocableBody is a request body that fails once the request is canceled. Otherwise, a caller could keep an upload
// open and finish it long after losing permission.
type revocableBody struct {
	io.ReadCloser
	ctx context.Context
}

func (b revocableBody) Read(p []byte) (int, error) {
	n, err := b.ReadCloser.Read(p)
	if cause := context.Cause(b.ctx); cause != nil {
		return 0, cause
	}
	return n, err
}
