package api

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"cube/api/brief"
)

// Code classifies an Error and determines its HTTP status. See Code.HTTPStatus.
type Code string

const (
	CodeInvalid      Code = "invalid"       // the request is invalid and should not be retried
	CodeNotFound     Code = "not_found"     // the named object does not exist
	CodeAmbiguous    Code = "ambiguous"     // an ID prefix matches several objects
	CodeConflict     Code = "conflict"      // the request conflicts with the current state, or reuses a request ID
	CodeDataLoss     Code = "data_loss"     // the change needs consent; see Error.Losses
	CodeTooLarge     Code = "too_large"     // the request body or a value exceeds its size limit
	CodeBusy         Code = "busy"          // a queue is full or a rate limit was reached; retry later
	CodeNoLeader     Code = "no_leader"     // no leader was elected in time; nothing was written
	CodeNotLeader    Code = "not_leader"    // this server is not the leader; nothing was written
	CodeUnknown      Code = "unknown"       // leadership was lost mid-write; the write may or may not have been applied
	CodeUnavailable  Code = "unavailable"   // a required node or server cannot be reached
	CodeForbidden    Code = "forbidden"     // the caller's roles or the configuration do not allow the request
	CodeNotSupported Code = "not_supported" // the request is valid but not supported by this version of Cube
	CodeInternal     Code = "internal"      // a bug or an I/O error
	CodeTooOld       Code = "too_old"       // the requested data has already been deleted
	CodeIncompatible Code = "incompatible"  // the format or protocol is too new for this binary

	CodeUnauthenticated Code = "unauthenticated" // the credentials are missing, invalid or expired
	CodeRoleEnded       Code = "role_ended"      // a role was revoked mid-request; a retry uses the remaining roles
	CodeTokenReplaced   Code = "token_replaced"  // a task's token was replaced; its file gets the new one
	CodeNodeRemoved     Code = "node_removed"    // a removed node has tried to connect; never sent to users
)

// HTTPStatus returns the HTTP status for the code.
func (c Code) HTTPStatus() int {
	switch c {
	case CodeInvalid, CodeAmbiguous, CodeNotSupported:
		return 400
	case CodeUnauthenticated, CodeTokenReplaced:
		return 401
	case CodeForbidden:
		return 403
	case CodeNotFound:
		return 404
	case CodeConflict, CodeDataLoss:
		return 409
	case CodeTooOld:
		return 410
	case CodeTooLarge:
		return 413
	case CodeBusy:
		return 429
	case CodeNoLeader, CodeNotLeader, CodeUnavailable, CodeUnknown, CodeRoleEnded:
		return 503
	default:
		return 500
	}
}

// Error is the error type returned to users and nodes. Message is a single lowercase sentence with no trailing period
// that says what is wrong and, if possible, how to fix it. Errors are sent as JSON.
type Error struct {
	Code    Code
	Message string
	// Details lists the individual problems and their positions in the task file, in source order.
	Details []ErrorDetail `json:",omitempty"`
	// Losses is set for CodeDataLoss. To go ahead, repeat the request with a Consent that covers them.
	Losses []Loss `json:",omitempty"`

	cause error  // The cause is kept for errors.Is and errors.As. It is not sent over the network.
	hint  string // what WithHint has appended to Message
}

// ErrorDetail is a problem at a position in a task file. Lines and columns start at 1. Column and Length count Unicode
// code points.
type ErrorDetail struct {
	File         string
	Line, Column int
	Length       int    // number of characters to highlight, or 0; never extends past the end of the line
	Message      string // a single line, without the position
}

// Position returns where the problem is, as in "cube.hcl:3:5".
func (d ErrorDetail) Position() string { return fmt.Sprintf("%s:%d:%d", d.File, d.Line, d.Column) }

// ErrorIn returns an Error about a position in a task file. It wraps cause.
func ErrorIn(code Code, at ErrorDetail, cause error) *Error {
	e := Errorf(code, "%s: %w", at.Position(), cause)
	e.Details = []ErrorDetail{at}
	return e
}

// Errorf returns an Error with the given code and a formatted message. Like fmt.Errorf, it supports wrapping errors
// with %w.
func Errorf(code Code, format string, args ...any) *Error {
	err := fmt.Errorf(format, args...)
	e := &Error{Code: code, Message: err.Error(), cause: errors.Unwrap(err)}
	if _, several := err.(interface{ Unwrap() []error }); several {
		// If the format has multiple %w verbs, errors.Unwrap returns nil, so use err itself as the cause.
		e.cause = err
	}
	return e
}

// WithHint appends a sentence that says what to do, and returns e.
func (e *Error) WithHint(format string, args ...any) *Error {
	e.hint = ". " + fmt.Sprintf(format, args...)
	e.Message += e.hint
	return e
}

// SummaryOf returns err's message without the hint that WithHint has added to it, or to an error that it wraps. An
// error that was received over the network keeps its hint.
func SummaryOf(err error) string {
	for inner := err; inner != nil; inner = errors.Unwrap(inner) {
		if e, ok := inner.(*Error); ok && e.hint != "" {
			return strings.TrimSuffix(err.Error(), e.hint)
		}
	}
	return err.Error()
}

func (e *Error) Error() string { return e.Message }

// Unwrap returns the underlying error, or nil if there is none or e was received over the network.
func (e *Error) Unwrap() error { return e.cause }

// CodeOf returns the code of the first Error in err's chain, CodeInternal if there is none, and "" if err is nil.
func CodeOf(err error) Code {
	if err == nil {
		return ""
	}
	if e, ok := errors.AsType[*Error](err); ok {
		return e.Code
	}
	return CodeInternal
}

// DetailsOf returns the details of the first Error in err's chain, or nil if there is none.
func DetailsOf(err error) []ErrorDetail {
	if e, ok := errors.AsType[*Error](err); ok {
		return e.Details
	}
	return nil
}

// NothingWritten reports whether err guarantees that nothing was written, so that the caller can safely retry.
func NothingWritten(err error) bool {
	switch CodeOf(err) {
	case CodeNotLeader, CodeNoLeader, CodeBusy:
		return true
	}
	return false
}

// IsTransient reports whether a request that failed with err is worth retrying.
func IsTransient(err error) bool {
	switch CodeOf(err) {
	case "", CodeNotFound, CodeInvalid, CodeForbidden, CodeAmbiguous, CodeNotSupported,
		CodeIncompatible, CodeUnauthenticated, CodeTokenReplaced, CodeDataLoss:
		return false
	}
	return true
}

// IsOutage is like IsTransient, but only matches errors related to server connectivity.
func IsOutage(err error) bool { return IsTransient(err) && CodeOf(err) != CodeRoleEnded }

// FieldError is a validation error for a specific field in a job. Its path lists the enclosing blocks, outermost first,
// followed by the key (for example: task "web", port "http", static). Callers that have the source text use the path to
// find the line number.
type FieldError struct {
	Path []string
	Err  error
}

// Error returns the error message prefixed with the enclosing blocks. The key is omitted because Err already mentions
// it.
func (f *FieldError) Error() string {
	blocks := slices.Clone(f.Path[:len(f.Path)-1])
	return strings.Join(append(blocks, f.Err.Error()), ": ")
}

func (f *FieldError) Unwrap() error { return f.Err }

// errorAt returns a FieldError for the given key.
func errorAt(key, format string, args ...any) error {
	return &FieldError{[]string{key}, fmt.Errorf(format, args...)}
}

// inBlock prepends an enclosing block to err's path. It returns nil if err is nil.
func inBlock(block string, err error) error {
	var f *FieldError
	switch {
	case err == nil:
		return nil
	case errors.As(err, &f):
		return &FieldError{append([]string{block}, f.Path...), f.Err}
	}
	return &FieldError{[]string{block, ""}, err}
}

// outOfRange returns an error such as "count must be between 0 and 100000, got -1".
func outOfRange(key string, lowest, limit, got any) error {
	return errorAt(key, "%s must be between %s and %s, got %s", QuoteKey(key), formatLimit(lowest),
		formatLimit(limit), formatLimit(got))
}

// QuoteKey returns an attribute's name as it should appear in an error. Names that are prepositions are quoted, because
// "to must be a number" doesn't read as a sentence.
func QuoteKey(key string) string {
	switch key {
	case "at", "from", "per", "to":
		return `"` + key + `"`
	}
	return key
}

// notOneOf returns an error such as `invalid access "all": must be one of single-writer, multi-writer, multi-reader`.
func notOneOf(key, got string, allowed ...string) error {
	return errorAt(key, "invalid %s %.40q: must be one of %s", key, got, strings.Join(allowed, ", "))
}

// tooMany returns an error such as "at most 16 volumes are allowed, got 17".
func tooMany(key, what string, limit, got int) error {
	return errorAt(key, "at most %d %s are allowed, got %d", limit, what, got)
}

const year = 365 * 24 * time.Hour

func formatLimit(value any) string {
	d, isDuration := value.(time.Duration)
	switch {
	case isDuration && d == year:
		return "1 year"
	case isDuration:
		return brief.Duration(d)
	}
	return fmt.Sprint(value)
}
