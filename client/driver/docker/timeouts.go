package docker

import (
	"context"
	"fmt"
	"time"

	"cube/internal/lib/watchdog"
)

const (
	// callTimeout is the timeout for API calls on which no instance depends. It is generous because any call can take
	// seconds while the engine is starting dozens of containers.
	callTimeout = 30 * time.Second
	// patience multiplies callTimeout for calls on which an instance depends. The engine reports no progress for them,
	// but it breaks the connection if it dies, and the client's pings notice if it hangs.
	patience = 10
)

type patientKey struct{}

// patiently marks an operation on which an instance depends. The mark is in the context, so that it covers every call
// that the operation makes.
func patiently(ctx context.Context) context.Context {
	return context.WithValue(ctx, patientKey{}, true)
}

func (d *Driver) withTimeout(ctx context.Context) (context.Context, context.CancelFunc) {
	ctx, _, cancel := d.withStartTimeout(ctx)
	return ctx, cancel
}

// withStartTimeout returns a context whose timeout only applies to opening a stream. Once the stream is established,
// the caller must call opened() to stop the timer. The context then stays valid until it is canceled.
func (d *Driver) withStartTimeout(
	ctx context.Context,
) (stream context.Context, opened func(), cancel context.CancelFunc) {
	limit := d.call
	if ctx.Value(patientKey{}) != nil {
		limit *= patience
	}
	stream, cancelCause := context.WithCancelCause(ctx)
	t := watchdog.AfterFunc(limit, func() {
		cancelCause(fmt.Errorf("no response from Docker after %v: %w", limit, context.DeadlineExceeded))
	})
	stop := context.AfterFunc(d.closed, func() { cancelCause(nil) })
	return stream, t.Stop, func() {
		t.Stop()
		stop()
		cancelCause(nil)
	}
}
