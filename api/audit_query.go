package api

import (
	"slices"
	"strings"
	"time"
)

// Limits on the number of entries in an AuditPage.
const (
	DefaultAuditLimit = 100
	MaxAuditLimit     = 10_000
)

// AuditQuery selects audit entries. Empty fields match everything.
type AuditQuery struct {
	Who          string // "bob" also matches bob@s1
	Action       string // "job" also matches job.stop
	Object       string // prefix of a name
	Result       AuditResult
	Since, Until time.Time
	// After selects the entries immediately after this sequence number, excluding denied requests. If it is nil, the
	// most recent entries are selected.
	After *uint64
	Limit int // default: DefaultAuditLimit
}

// Check returns an error if the query is invalid.
func (q *AuditQuery) Check() error {
	switch {
	case q.Limit < 0 || q.Limit > MaxAuditLimit:
		return Errorf(CodeInvalid, "limit must be between 1 and %d, got %d", MaxAuditLimit, q.Limit)
	case q.After != nil && q.Result == AuditDenied:
		return Errorf(CodeInvalid, "'after' is not supported for denied requests: use 'since' instead")
	case q.Result == "":
		return nil
	}
	return checkChoice("result", q.Result, []AuditResult{AuditOK, AuditFailed, AuditAllowed, AuditDenied})
}

// Matches reports whether e passes the query's filters.
func (q *AuditQuery) Matches(e *AuditEntry) bool {
	who := strings.TrimPrefix(strings.TrimPrefix(q.Who, "unix:"), "token:")
	isObject := func(name string) bool { return strings.HasPrefix(name, q.Object) }
	return (q.Who == "" || strings.HasPrefix(strings.TrimPrefix(e.Who, "token:")+"@", who+"@")) &&
		(q.Action == "" || strings.HasPrefix(e.Action+".", q.Action+".")) &&
		(q.Object == "" || slices.ContainsFunc(strings.Fields(e.Object), isObject)) &&
		(q.Result == "" || q.Result == e.Result) &&
		!e.At.Before(q.Since) && (q.Until.IsZero() || !e.At.After(q.Until))
}

// AuditPage is the response to an AuditQuery.
type AuditPage struct {
	Entries  []AuditEntry // oldest first
	More     bool         `json:",omitempty"` // the limit was reached
	Warnings []string     `json:",omitempty"` // why entries may be missing
}
