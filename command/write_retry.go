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
	// writeTimeout is how long to retry a write: long enough for several slow elections.
	writeTimeout = 20 * time.Second
	// writeRetryPause is the time between retries. An election takes about a second.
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
	started := s.Now()
	for try := 0; ; try++ {
		v, err := f(ctx, meta)
		if err == nil || !shouldRetryWrite(err, try) || s.Now().Sub(started) > writeTimeout {
			return v, err
		}
		if try == 0 {
			fmt.Fprintf(s.Stderr, "Waiting for the servers: %s\n", printable(err.Error()))
		}
		if !signal.Pause(ctx, writeRetryPause) {
			return v, ctx.Err()
		}
	}
}

func shouldRetryWrite(err error, try int) bool {
	if api.NothingWritten(err) {
		return true
	}
	code := api.CodeOf(err)
	return code == api.CodeUnknown || code == api.CodeUnavailable && try > 0
}

func newRequestID() string { return rand.Text() }
