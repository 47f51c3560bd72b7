package server

import (
	"testing"
	"testing/synctest"
	"time"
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
