package api

import (
	"context"
	"sync/atomic"
	"time"
)

// AuditResult is the outcome of an audited request.
type AuditResult string

const (
	AuditOK      AuditResult = "ok"      // the change was applied
	AuditFailed  AuditResult = "failed"  // the change was authorized, but could not be applied
	AuditAllowed AuditResult = "allowed" // the request was authorized and recorded before it was carried out
	AuditDenied  AuditResult = "denied"  // the caller was unknown or lacked a capability
)

// AuditEntry records who did what. It never contains request bodies, secret values or tokens.
type AuditEntry struct {
	Seq     uint64 // position in the chain, starting at 1; per server for denied requests
	Index   uint64 `json:",omitempty"` // Raft index; 0 for denied requests
	At      time.Time
	Who     string     `json:",omitempty"` // "" if the caller is unknown
	Method  AuthMethod `json:",omitempty"`
	TokenID string     `json:",omitempty"`
	From    string     `json:",omitempty"`
	Action  string     // such as job.stop
	Object  string     `json:",omitempty"` // multiple names are separated by spaces
	Detail  string     `json:",omitempty"`
	Result  AuditResult
	Error   Code   `json:",omitempty"` // set if Result is AuditFailed
	Server  string `json:",omitempty"` // the server that denied the request
	Count   int    `json:",omitempty"` // number of identical denied requests; At is the time of the first one
	Prev    string `json:",omitempty"` // Hash of the previous entry
	Hash    string `json:",omitempty"`
}

// NewAuditEntry returns an audit entry for a request made by c.
func NewAuditEntry(c Caller, action, object string) AuditEntry {
	return AuditEntry{Who: c.Name, Method: c.Method, TokenID: c.TokenID, From: c.From, Action: action, Object: object}
}

type auditKey struct{}

// WithAudit returns a context that carries the request's audit entry.
func WithAudit(ctx context.Context, e AuditEntry) context.Context {
	return context.WithValue(ctx, auditKey{}, &e)
}

// AuditFrom returns the request's audit entry, which must not be modified. It returns nil for ordinary reads and for
// calls from within the process.
func AuditFrom(ctx context.Context) *AuditEntry {
	e, _ := ctx.Value(auditKey{}).(*AuditEntry)
	return e
}

type auditObjectKey struct{}

// WithAuditObject returns a context that makes SetAuditObject store the object name in the given pointer.
func WithAuditObject(ctx context.Context, object *atomic.Pointer[string]) context.Context {
	return context.WithValue(ctx, auditObjectKey{}, object)
}

// SetAuditObject sets the object name to log if the request is denied. Call SetAuditObject if the name is not in the
// request's path.
func SetAuditObject(ctx context.Context, name string) {
	if object, ok := ctx.Value(auditObjectKey{}).(*atomic.Pointer[string]); ok {
		object.Store(&name)
	}
}

// AuditStatus is the outcome of verifying one server's audit files.
type AuditStatus string

const (
	AuditIntact    AuditStatus = "intact"
	AuditDamaged   AuditStatus = "damaged"
	AuditUnchecked AuditStatus = "unchecked" // the server is unreachable or has not written all entries yet
)

// AuditCopy describes one server's audit files.
type AuditCopy struct {
	Server  string
	Status  AuditStatus
	Seq     uint64 `json:",omitempty"` // first damaged entry
	Problem string `json:",omitempty"`
}

// AuditVerification is the result of checking every server's audit files against the replicated state.
type AuditVerification struct {
	Head    AuditHead
	Servers []AuditCopy // sorted by name
}

// AuditLog is the API for reading the audit log.
type AuditLog interface {
	// AuditEntries returns CodeTooOld if entries that follow AuditQuery.After have been deleted.
	AuditEntries(ctx context.Context, q AuditQuery) (*AuditPage, error)
	VerifyAudit(ctx context.Context) (*AuditVerification, error)
}
