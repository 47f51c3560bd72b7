package peers

import (
	"context"
	"errors"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"cube/agent/server/core/replica"
	"cube/internal/protocol/session"
)

// TestRequestsShareOneAttempt checks that all requests to an unreachable server share one attempt to connect. Requests
// with a shorter timeout fail earlier, and closing peers ends the attempt.
func TestRequestsShareOneAttempt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dials := 0
		p := newPool(func(ctx context.Context, _ string) (*session.Session, error) {
			dials++
			<-ctx.Done()
			return nil, ctx.Err()
		}, nil)
		start := time.Now()
		var wait sync.WaitGroup
		ask := func(ctx context.Context, want error, after time.Duration) {
			wait.Go(func() {
				_, err := p.get(ctx, "s2")
				if took := time.Since(start); !errors.Is(err, want) || took != after {
					t.Errorf("got error %v after %s, want %v after %s", err, took, want, after)
				}
			})
		}
		for range 10 {
			ask(context.Background(), replica.ErrNotSent, dialTimeout)
		}
		synctest.Wait()
		hurry, cancel := context.WithTimeout(context.Background(), time.Second)
		defer cancel()
		ask(hurry, context.DeadlineExceeded, time.Second)
		wait.Wait()
		if dials != 1 {
			t.Errorf("%d attempts, want 1", dials)
		}

		start = time.Now()
		ask(context.Background(), replica.ErrNotSent, time.Second)
		time.Sleep(time.Second)
		p.close()
		wait.Wait()
		if _, err := p.get(context.Background(), "s2"); !errors.Is(err, replica.ErrNotSent) {
			t.Errorf("after close: %v", err)
		}
	})
}
