package status

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/sync/errgroup"
)

func TestThrottledLimitsItsShareOfTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cache, runs := newThrottled[int](), 0
		get := func(index uint64, mayLag bool) int {
			v, _ := cache.get(t.Context(), index, mayLag, func() int { time.Sleep(time.Second); runs++; return runs })
			return v
		}
		for index, start := uint64(1), time.Now(); time.Since(start) < 100*time.Second; index++ {
			get(index, true)
			time.Sleep(100 * time.Millisecond)
		}
		if runs != 5 {
			t.Errorf("computed for %d of 100 seconds, want 5", runs)
		}
		if first, same, next := get(0, false), get(0, false), get(1, false); first != 6 || same != 6 || next != 7 {
			t.Errorf("without lag, got results %d, %d and %d", first, same, next)
		}

		time.Sleep(time.Minute)
		go get(2, true)
		synctest.Wait()
		if got := get(2, true); got != 7 {
			t.Errorf("got result %d during a computation, want the previous one", got)
		}
		time.Sleep(time.Second)
	})
}

func TestSlowResultIsRefreshedInBackground(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cache, cost := newThrottled[uint64](), 5*time.Second
		ctx, stop := context.WithCancel(t.Context())
		var running errgroup.Group
		running.Go(func() error { return cache.run(ctx) })
		expect := func(what string, index uint64, mayLag bool, want uint64, wantDelay time.Duration) {
			t.Helper()
			request, cancel := context.WithCancel(t.Context())
			defer cancel() // The end of a request must not interrupt the refresh.
			start, timeout := time.Now(), cost
			got, err := cache.getWithoutDelay(request, index, mayLag, func(ctx context.Context) uint64 {
				select {
				case <-time.After(timeout):
					return index
				case <-ctx.Done():
					return 0
				}
			})
			if delay := time.Since(start); err != nil || got != want || delay != wantDelay {
				t.Errorf("%s: got %d, %v after %s; want %d after %s", what, got, err, delay, want, wantDelay)
			}
			synctest.Wait()
		}
		expect("first request", 1, true, 1, cost)
		expect("too early for a refresh", 2, true, 1, 0)
		time.Sleep(restRatio * cost)
		expect("start of the refresh", 3, true, 1, 0)
		expect("during the refresh", 4, true, 1, 0)
		time.Sleep(cost + time.Second)
		expect("after the refresh", 5, true, 3, 0)

		cost = time.Millisecond
		expect("small cluster", 6, false, 6, cost)
		time.Sleep(time.Second)
		cost = 5 * time.Second
		expect("after a fast computation", 7, true, 7, cost)

		time.Sleep(restRatio * cost)
		expect("refresh before shutdown", 8, true, 7, 0)
		start := time.Now()
		stop()
		if err := running.Wait(); err != nil || time.Since(start) > 0 {
			t.Errorf("shutdown returned %v after %s", err, time.Since(start))
		}
	})
}
