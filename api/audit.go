package api

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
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
	Servers []AuditCopy // sorted by name; never nil
}

// AuditLog is the API for reading the audit log.
type AuditLog interface {
	AuditEntries(ctx context.Context, q AuditQuery) (*AuditPage, error)
	VerifyAudit(ctx context.Context) (*AuditVerification, error)
}

// AuditHead identifies the last entry of a hash chain. The zero value is the head of an empty chain.
type AuditHead struct {
	Seq  uint64
	Hash string
}

// hashField is the prefix of a line's last field. That field holds the SHA-256 of all preceding bytes, so a line can be
// verified without re-encoding the JSON.
const hashField = `,"Hash":"`

// Append links e to the chain. It returns e as a line of JSON without a newline, and the new head.
func (h AuditHead) Append(e AuditEntry) (line string, next AuditHead) {
	e.Seq = h.Seq + 1
	e.Prev = h.Hash
	e.Hash = ""
	b, _ := json.Marshal(e) // only fails for years beyond 9999, which Unix nanoseconds cannot represent
	body := strings.TrimSuffix(string(b), "}")
	next = AuditHead{Seq: e.Seq, Hash: hashOfLine(body)}
	return body + hashField + next.Hash + `"}`, next
}

// ParseAuditLine decodes a line that was returned by Append. ok is false if the line does not match its hash.
func ParseAuditLine(line string) (e AuditEntry, ok bool) {
	body, rest, _ := strings.Cut(line, hashField)
	if rest != hashOfLine(body)+`"}` {
		return e, false
	}
	err := json.Unmarshal([]byte(line), &e)
	return e, err == nil
}

func hashOfLine(body string) string { return fmt.Sprintf("%x", sha256.Sum256([]byte(body))) }

// Head returns the head of the chain that ends with e.
func (e *AuditEntry) Head() AuditHead { return AuditHead{Seq: e.Seq, Hash: e.Hash} }

// Limits on the number of entries in an AuditPage.
const (
	DefaultAuditLimit = 100
	MaxAuditLimit     = 10_000
)

// AuditQuery selects audit entries. Empty fields match everything.
type AuditQuery struct {
	Who          string      // "bob" also matches bob@s1
	Action       string      // "job" also matches job.stop
	Object       string      // prefix of a name
	Result       AuditResult // empty selects all results
	Since, Until time.Time   // limits of the period to select
	// After selects the entries immediately after this sequence number, excluding denied requests. If it is nil, the
	// most recent entries are selected.
	After *uint64
	Limit int // maximum number of entries; defaults to DefaultAuditLimit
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
	// With the separator appended, "bob" matches "bob" and "bob@s1", but not "bobby". Actions work the same way.
	switch {
	case q.Who != "" && !strings.HasPrefix(strings.TrimPrefix(e.Who, "token:")+"@", who+"@"):
		return false
	case q.Action != "" && !strings.HasPrefix(e.Action+".", q.Action+"."):
		return false
	case q.Object != "" && !slices.ContainsFunc(strings.Fields(e.Object), isObject):
		return false
	case q.Result != "" && q.Result != e.Result:
		return false
	case e.At.Before(q.Since):
		return false
	}
	return q.Until.IsZero() || !e.At.After(q.Until)
}

// AuditPage is the response to an AuditQuery.
type AuditPage struct {
	Entries  []AuditEntry // oldest first
	More     bool         `json:",omitempty"` // the limit was reached
	Warnings []string     `json:",omitempty"` // why entries may be missing
}
