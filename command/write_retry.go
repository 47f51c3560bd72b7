package command

import (
	"context"
	"crypto/rand"
	"fmt"
	"time"

	"cube/api"
	"cube/api/rest"
)

// writeTimeout is how long to retry a write after it has failed: long enough for several slow elections.
const writeTimeout = 20 * time.Second

// writeMeta returns the metadata for a new request.
func (s *session) writeMeta() api.WriteMeta {
	return api.WriteMeta{RequestID: newRequestID(), Consent: s.general.consent}
}

// write sends a write request and retries until the outcome is known. All attempts share a request ID, so the change is
// applied at most once. If the agent is unreachable on the first attempt, write fails immediately.
func write[T any](ctx context.Context, s *session, f func(context.Context, api.WriteMeta) (T, error)) (T, error) {
	meta := s.writeMeta()
	return retry(ctx, s, shouldRetryWrite, func() (T, error) { return f(ctx, meta) })
}

// retry repeats a request until the servers have been unable to take it for writeTimeout, and says that it waits.
func retry[T any](ctx context.Context, s *session, retryable func(err error, try int) bool,
	request func() (T, error)) (T, error) {
	return rest.Retry(ctx, rest.RetryPolicy{Retryable: retryable, Timeout: writeTimeout, Waiting: func(err error) {
		fmt.Fprintf(s.Stderr, "Waiting for the servers: %s\n", printable(err.Error()))
	}}, request)
}

// writeOnce is like write for a change that a request ID doesn't protect. It only retries if nothing was written.
func writeOnce(ctx context.Context, s *session, f func(api.WriteMeta) error) error {
	_, err := retry(ctx, s, func(err error, _ int) bool { return api.NothingWritten(err) },
		func() (struct{}, error) { return struct{}{}, f(s.writeMeta()) })
	return err
}

// serversAway reports whether a command that has already reached the servers should repeat a read.
func serversAway(err error, _ int) bool { return rest.Retryable(err, true) }

func shouldRetryWrite(err error, try int) bool { return rest.Retryable(err, try > 0) }

func newRequestID() string { return rand.Text() }

// cleanUpTimeout limits what a command still does after Ctrl-C.
const cleanUpTimeout = 30 * time.Second
