package api

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"
)

// Fault is a validation error with its position in the job. The position consists of the enclosing blocks, outermost
// first, and the key, for example task "web", port "http", static. Callers that have the source text use it to find the
// line.
type Fault struct {
	Path []string
	Err  error
}

// Error returns the message with the enclosing blocks. The message of Err already contains the key.
func (f *Fault) Error() string {
	return strings.Join(append(slices.Clone(f.Path[:len(f.Path)-1]), f.Err.Error()), ": ")
}

func (f *Fault) Unwrap() error { return f.Err }

// faultf returns a Fault for an invalid value of key.
func faultf(key, format string, args ...any) error {
	return &Fault{[]string{key}, fmt.Errorf(format, args...)}
}

// in adds an enclosing block to the path of err. If err is nil, it returns nil.
func in(block string, err error) error {
	var f *Fault
	switch {
	case err == nil:
		return nil
	case errors.As(err, &f):
		return &Fault{append([]string{block}, f.Path...), f.Err}
	}
	return &Fault{[]string{block, ""}, err}
}

// outOfRange returns an error such as "count must be between 0 and 100000, got -1".
func outOfRange(key string, least, most, got any) error {
	return faultf(key, "%s must be between %s and %s, got %s", key, inWords(least), inWords(most), inWords(got))
}

// notOneOf returns an error such as `invalid access "all": must be one of single-writer, multi-writer, multi-reader`.
func notOneOf(key, got string, allowed ...string) error {
	return faultf(key, "invalid %s %.40q: must be one of %s", key, got, strings.Join(allowed, ", "))
}

// tooMany returns an error such as "at most 16 volumes are allowed, got 17".
func tooMany(key, what string, most, got int) error {
	return faultf(key, "at most %d %s are allowed, got %d", most, what, got)
}

const year = 365 * 24 * time.Hour

func inWords(value any) string {
	switch d, isDuration := value.(time.Duration); {
	case isDuration && d == year:
		return "1 year"
	case isDuration:
		return Brief(d)
	}
	return fmt.Sprint(value)
}
