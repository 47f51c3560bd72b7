package api

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"
)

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
	return strings.Join(append(slices.Clone(f.Path[:len(f.Path)-1]), f.Err.Error()), ": ")
}

func (f *FieldError) Unwrap() error { return f.Err }

// errorAt returns a FieldError for the given key.
func errorAt(key, format string, args ...any) error {
	return &FieldError{[]string{key}, fmt.Errorf(format, args...)}
}

// in prepends an enclosing block to err's path. It returns nil if err is nil.
func in(block string, err error) error {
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
	switch d, isDuration := value.(time.Duration); {
	case isDuration && d == year:
		return "1 year"
	case isDuration:
		return Brief(d)
	}
	return fmt.Sprint(value)
}
