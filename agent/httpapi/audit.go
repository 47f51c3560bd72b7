package httpapi

import (
	"net/http"
	"net/url"
	"strconv"
	"time"

	"cube/api"
)

func (h *handler) auditRoutes(service api.AuditLog) []Route {
	return []Route{{
		Pattern: "GET /v1/audit", summary: "Read the audit log",
		Capability: api.CapAudit, Scope: ScopeCluster, Action: "audit.read",
		signature: service.AuditEntries, query: "who action object result since until after:integer limit:integer",
		handler: h.unindexedRead(func(r *http.Request) (any, error) {
			q, err := parseAuditQuery(r.URL.Query())
			if err != nil {
				return nil, err
			}
			return service.AuditEntries(r.Context(), q)
		}),
	}, {
		Pattern: "GET /v1/audit/verify", summary: "Verify the audit files",
		Capability: api.CapAudit, Scope: ScopeCluster, Action: "audit.verify",
		signature: service.VerifyAudit,
		handler:   h.unindexedRead(func(r *http.Request) (any, error) { return service.VerifyAudit(r.Context()) }),
	}}
}

func parseAuditQuery(v url.Values) (q api.AuditQuery, err error) {
	q = api.AuditQuery{Who: v.Get("who"), Action: v.Get("action"), Object: v.Get("object"),
		Result: api.AuditResult(v.Get("result"))}
	for name, t := range map[string]*time.Time{"since": &q.Since, "until": &q.Until} {
		s := v.Get(name)
		if s == "" {
			continue
		}
		if err := t.UnmarshalText([]byte(s)); err != nil {
			return q, api.Errorf(api.CodeInvalid, "%s must be a timestamp such as 2026-11-23T10:00:00Z, got %.40q",
				name, s)
		}
	}
	if s := v.Get("after"); s != "" {
		q.After = new(uint64)
		*q.After, err = strconv.ParseUint(s, 10, 64)
		if err != nil {
			return q, api.Errorf(api.CodeInvalid, "parameter \"after\" must be a number, got %.40q", s)
		}
	}
	if s := v.Get("limit"); s != "" {
		q.Limit, err = strconv.Atoi(s)
		if err != nil {
			return q, api.Errorf(api.CodeInvalid, "limit must be a number, got %.40q", s)
		}
	}
	return q, nil
}
