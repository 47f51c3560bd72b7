package httpapi

import (
	"context"
	"io"
	"net/http"
	"net/http/httptest"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-chi/chi/v5"
	"github.com/hashicorp/go-hclog"

	"cube/api"
)

// noGrants is the Authority of a cluster in which nobody has a role.
type noGrants struct{}

func (noGrants) Permissions(api.Caller) *api.Permissions            { return &api.Permissions{} }
func (noGrants) GrantsChanged() <-chan struct{}                     { return nil }
func (noGrants) RecordAccess(context.Context, api.AuditEntry) error { return nil }
func (noGrants) RecordRefusal(api.AuditEntry)                       {}

// handlerOf lets c stand in for all subsystems.
func handlerOf(c api.Cluster, a Authority) http.Handler {
	h := &handler{health: c.Health, logger: hclog.NewNullLogger()}
	return h.serve(slices.Concat(
		h.allocationRoutes(c, c), h.auditRoutes(c), h.backupRoutes(c), h.browserRoutes(c),
		h.certificateRoutes(c), h.chartRoutes(c), h.deploymentRoutes(c), h.dispatchRoutes(c),
		h.evaluationRoutes(c), h.eventRoutes(c), h.grantRoutes(c), h.historyRoutes(c),
		h.imageRoutes(c), h.jobBrowsingRoutes(c), h.jobRoutes(c), h.namespaceRoutes(c),
		h.nodeRoutes(c), h.notifyRoutes(c), h.planRoutes(c), h.rebalanceRoutes(c),
		h.routingRoutes(c), h.secretRoutes(c), h.serverRoutes(c), h.snapshotRoutes(c),
		h.statusRoutes(c), h.taskFileRoutes(c), h.tokenRoutes(c), h.trustRoutes(c),
		h.usageRoutes(c), h.volumeBackupRoutes(c), h.volumeRoutes(c), h.recoveryRoutes(c),
	), a)
}

// ownerHandler serves all requests as if they came from root.
func ownerHandler(c api.Cluster) http.Handler {
	h := handlerOf(c, noGrants{})
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		h.ServeHTTP(w, r.WithContext(api.WithCaller(r.Context(), api.Caller{Name: "me", Owner: true})))
	})
}

// TestAttackUnguardedRoute catches incomplete rows in the route table, and routes that bypass the table by using the
// router's mux directly.
func TestAttackUnguardedRoute(t *testing.T) {
	r := &router{mux: chi.NewRouter(), authority: noGrants{}}
	routes := clusterRoutes()
	r.register(routes)
	err := chi.Walk(r.mux, func(method, path string, _ http.Handler, _ ...func(http.Handler) http.Handler) error {
		i := slices.IndexFunc(routes, func(r Route) bool { return r.Pattern == method+" "+path })
		if i < 0 {
			t.Fatalf("%s %s has no Route", method, path)
		}
		row := routes[i]
		if row.Action == "" || (row.Capability.Check() != nil) != (row.Scope == ScopeCaller) ||
			(row.Scope == ScopeName && row.parameter() != "name") {
			t.Errorf("invalid row %+v", row)
		}
		w := httptest.NewRecorder()
		r.mux.ServeHTTP(w, httptest.NewRequest(method, strings.NewReplacer("{", "", "}", "").Replace(path), nil))
		if w.Code != http.StatusUnauthorized {
			t.Errorf("%s without a caller: status %d", row.Pattern, w.Code)
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
}

// revocableAdmin makes every caller an administrator until the revoked channel is closed. RecordAccess also closes it.
type revocableAdmin struct {
	noGrants
	revoked chan struct{}
}

func (a revocableAdmin) Permissions(api.Caller) *api.Permissions {
	select {
	case <-a.revoked:
		return &api.Permissions{}
	default:
		return &api.Permissions{Grants: []api.Grant{{Role: api.RoleAdmin}}}
	}
}

func (a revocableAdmin) GrantsChanged() <-chan struct{} { return a.revoked }

func (a revocableAdmin) RecordAccess(context.Context, api.AuditEntry) error {
	close(a.revoked)
	return nil
}

// TestAttackRevocationDuringRequest revokes a role during a slow upload, and while a download is being audited.
func TestAttackRevocationDuringRequest(t *testing.T) {
	for method, want := range map[string]int{"PUT": 503, "GET": 403} {
		synctest.Test(t, func(t *testing.T) {
			a := revocableAdmin{revoked: make(chan struct{})}
			body := readerFunc(func(p []byte) (int, error) {
				close(a.revoked)
				time.Sleep(time.Second)
				return copy(p, "state"), io.EOF
			})
			w, ctx := httptest.NewRecorder(), api.WithCaller(t.Context(), api.Caller{Name: "eve"})
			handlerOf(&echo{}, a).ServeHTTP(w,
				httptest.NewRequestWithContext(ctx, method, "/v1/operator/snapshot", body))
			if w.Code != want {
				t.Errorf("%s: got %d %s, want %d", method, w.Code, w.Body, want)
			}
		})
	}
}

// TestTableIsStrictEnough checks the route table itself, which the per-role tests assume is correct.
func TestTableIsStrictEnough(t *testing.T) {
	dryRun := regexp.MustCompile(`/(validate|fmt|variables|simulate|rebalance/plan|access/codes)$`)
	adminOnly := regexp.MustCompile(
		`snapshot|operator/backups|password|notify|recovery-key|rotate|leave|peers/|grants|tokens|quota|/value|reload` +
			`|settings`)
	for _, r := range Routes() {
		if !strings.HasPrefix(r.Pattern, "GET") && api.RoleViewer.Has(r.Capability) && !dryRun.MatchString(r.Pattern) {
			t.Errorf("viewers can use %s", r.Pattern)
		}
		if adminOnly.MatchString(r.Pattern) && (api.RoleOperator.Has(r.Capability) || r.Scope == ScopeCaller) {
			t.Errorf("%s is not reserved for administrators", r.Pattern)
		}
	}
}
