package api

import (
	"errors"
	"fmt"
)

// Code classifies an Error and determines its HTTP status. See Code.HTTPStatus.
type Code string

const (
	CodeInvalid      Code = "invalid"       // the request is invalid and should not be retried
	CodeNotFound     Code = "not_found"     // the named object does not exist
	CodeAmbiguous    Code = "ambiguous"     // an ID prefix matches several objects
	CodeConflict     Code = "conflict"      // the request conflicts with the current state, or reuses a request ID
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
	CodeNodeRemoved     Code = "node_removed"    // a removed node has tried to connect; never sent to users
)

// HTTPStatus returns the HTTP status for the code.
func (c Code) HTTPStatus() int {
	switch c {
	case CodeInvalid, CodeAmbiguous, CodeNotSupported:
		return 400
	case CodeUnauthenticated:
		return 401
	case CodeForbidden:
		return 403
	case CodeNotFound:
		return 404
	case CodeConflict:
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

	cause error // The cause is kept for errors.Is and errors.As. It is not sent over the network.
}

// ErrorDetail is a problem at a position in a task file. Lines and columns start at 1. Column and Length count Unicode
// code points.
type ErrorDetail struct {
	File         string
	Line, Column int
	Length       int    // never extends past the end of the line; 0 if there is no text to highlight
	Message      string // a single line, without the position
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

func (e *Error) Error() string { return e.Message }

// Unwrap returns the underlying error, or nil if there is none or e was received over the network.
func (e *Error) Unwrap() error { return e.cause }

// CodeOf returns the code of the first Error in err's chain, CodeInternal if there is none, and "" if err is nil.
func CodeOf(err error) Code {
	if err == nil {
		return ""
	}
	var e *Error
	if errors.As(err, &e) {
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
