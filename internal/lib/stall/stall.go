// Package stall ends work that has stopped making progress, however long the work takes as a whole. The limit travels
// in a context, so the code that moves the data reports progress without knowing who waits for it.
package stall

import (
	"context"
	"io"
	"sync/atomic"
	"time"

	"cube/internal/lib/watchdog"
)

type limitKey struct{}

// limit is a timer that progress restarts.
type limit struct {
	ctx     context.Context
	outer   *limit // of the work that this is a part of; may be nil
	timer   *watchdog.Timer
	period  time.Duration
	minimum int64        // bytes in each period
	moved   atomic.Int64 // bytes since the timer was restarted
}

// WithTimeout returns a context that is canceled with the given cause once d has passed without progress. Its progress
// also counts for the limits that ctx already has. The caller must call cancel.
func WithTimeout(ctx context.Context, d time.Duration, cause error) (_ context.Context, cancel context.CancelFunc) {
	return WithMinimum(ctx, 0, d, cause)
}

// WithMinimum is like WithTimeout, but only every so many bytes count as progress. It is for a peer that could
// otherwise hold a resource forever with a trickle.
func WithMinimum(ctx context.Context, bytes int64, d time.Duration, cause error) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancelCause(ctx)
	l := &limit{ctx: ctx, outer: limitOf(ctx), period: d, minimum: bytes}
	l.timer = watchdog.AfterFunc(d, func() { cancel(cause) })
	return context.WithValue(ctx, limitKey{}, l), func() {
		cancel(nil)
		l.timer.Stop()
	}
}

// WithoutProgress returns a context that ends with ctx, but whose progress doesn't count for the limits of ctx.
func WithoutProgress(ctx context.Context) context.Context {
	return context.WithValue(ctx, limitKey{}, nil)
}

// Progress reports that the work has completed a step. It is safe for concurrent use, and ctx need not have a limit.
func Progress(ctx context.Context) { limitOf(ctx).advance(0) }

// Timeout returns the shortest time that the work may go without progress. ok is false if ctx has no limit.
func Timeout(ctx context.Context) (d time.Duration, ok bool) {
	for l := limitOf(ctx); l != nil; l = l.outer {
		if !ok || l.period < d {
			d, ok = l.period, true
		}
	}
	return d, ok
}

func limitOf(ctx context.Context) *limit {
	l, _ := ctx.Value(limitKey{}).(*limit)
	return l
}

func (l *limit) advance(bytes int) {
	for ; l != nil && l.ctx.Err() == nil; l = l.outer {
		if l.moved.Add(int64(bytes)) >= l.minimum {
			l.moved.Store(0)
			l.timer.Reset(l.period)
		}
	}
}

// Reader returns a reader that reports the bytes of r as progress. It doesn't interrupt a read.
func Reader(ctx context.Context, r io.Reader) io.Reader { return reader{r, limitOf(ctx)} }

// ReadCloser is like Reader for a stream that must be closed.
func ReadCloser(ctx context.Context, r io.ReadCloser) io.ReadCloser {
	return struct {
		io.Reader
		io.Closer
	}{Reader(ctx, r), r}
}

type reader struct {
	from  io.Reader
	limit *limit
}

func (r reader) Read(p []byte) (int, error) {
	n, err := r.from.Read(p)
	if n > 0 {
		r.limit.advance(n)
	}
	return n, err
}
