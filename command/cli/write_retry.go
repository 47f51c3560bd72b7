package cli

import (
	"context"
	"crypto/rand"
	"fmt"
	"time"

	"cube/api"
	"cube/api/rest"
)

// WriteTimeout is how long to retry a write after it has failed: long enough for several slow elections.
const WriteTimeout = 20 * time.Second

// WriteMeta returns the metadata for a new request.
func (s *Session) WriteMeta() api.WriteMeta {
	return api.WriteMeta{RequestID: newRequestID(), Consent: s.Flags.Consent}
}

// Write sends a write request and retries until the outcome is known. All attempts share a request ID, so the change is
// applied at most once. If the agent is unreachable on the first attempt, write fails immediately.
func Write[T any](ctx context.Context, s *Session, f func(context.Context, api.WriteMeta) (T, error)) (T, error) {
	meta := s.WriteMeta()
	return Retry(ctx, s, ShouldRetryWrite, func() (T, error) { return f(ctx, meta) })
}

// Retry repeats a request until the servers have been unable to take it for WriteTimeout, and says that it waits.
func Retry[T any](ctx context.Context, s *Session, retryable func(err error, try int) bool,
	request func() (T, error)) (T, error) {
	printWaiting := func(err error) {
		fmt.Fprintf(s.Stderr, "Waiting for the servers: %s\n", Printable(err.Error()))
	}
	policy := rest.RetryPolicy{Retryable: retryable, Timeout: WriteTimeout, Waiting: printWaiting}
	return rest.Retry(ctx, policy, request)
}

// WriteOnce is like Write for a change that a request ID doesn't protect. It only retries if nothing was written.
func WriteOnce(ctx context.Context, s *Session, f func(api.WriteMeta) error) error {
	_, err := Retry(ctx, s, func(err error, _ int) bool { return api.NothingWritten(err) },
		func() (struct{}, error) { return struct{}{}, f(s.WriteMeta()) })
	return err
}

// ServersAway reports whether a command that has already reached the servers should repeat a read.
func ServersAway(err error, _ int) bool { return rest.Retryable(err, true) }

// ShouldRetryWrite reports whether a write that failed with err may be repeated. try counts from 0.
func ShouldRetryWrite(err error, try int) bool { return rest.Retryable(err, try > 0) }

func newRequestID() string { return rand.Text() }

// CleanUpTimeout limits what a command still does after Ctrl-C.
const CleanUpTimeout = 30 * time.Second
