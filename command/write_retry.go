package command

import (
	"context"
	"crypto/rand"
	"fmt"
	"time"

	"cube/api"
	"cube/internal/lib/signal"
)

const (
	// writeTimeout is how long to retry a write after it has failed: long enough for several slow elections.
	writeTimeout = 20 * time.Second
	// maxInterruptions is how often a request starts over with a new writeTimeout because it has lost its leader.
	maxInterruptions = 10
	// writeRetryPause is the time between retries.
	writeRetryPause = 500 * time.Millisecond
)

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

// retry repeats a request until the servers have been unable to take it for writeTimeout. The time that a leader has
// worked on it doesn't count, because a backup can run for hours before it is interrupted.
func retry[T any](ctx context.Context, s *session, retryable func(err error, try int) bool,
	request func() (T, error)) (T, error) {
	var giveUp time.Time
	for try, interruptions := 0, 0; ; try++ {
		v, err := request()
		if err == nil || ctx.Err() != nil || !retryable(err, try) {
			return v, err
		}
		interrupted := api.CodeOf(err) == api.CodeUnknown
		if try == 0 || interrupted && interruptions < maxInterruptions {
			giveUp = s.Now().Add(writeTimeout)
			fmt.Fprintf(s.Stderr, "Waiting for the servers: %s\n", printable(err.Error()))
		}
		if interrupted {
			interruptions++
		}
		if s.Now().After(giveUp) {
			if interruptions > 0 && !interrupted { // The last error would claim that nothing was changed.
				err = api.Errorf(api.CodeUnknown, "an attempt was interrupted, and the last one failed: %w", err)
			}
			return v, err
		}
		if !signal.Pause(ctx, writeRetryPause) {
			return v, ctx.Err()
		}
	}
}

// writeOnce is like write for a change that a request ID doesn't protect. It only retries if nothing was written.
func writeOnce(ctx context.Context, s *session, f func(api.WriteMeta) error) error {
	_, err := retry(ctx, s, func(err error, _ int) bool { return api.NothingWritten(err) },
		func() (struct{}, error) { return struct{}{}, f(s.writeMeta()) })
	return err
}

// serversAway reports whether a command that has already reached the servers should repeat a read.
func serversAway(err error, _ int) bool { return shouldRetryWrite(err, 1) }

func shouldRetryWrite(err error, try int) bool {
	if api.NothingWritten(err) {
		return true
	}
	code := api.CodeOf(err)
	return code == api.CodeUnknown || code == api.CodeUnavailable && try > 0
}

func newRequestID() string { return rand.Text() }
