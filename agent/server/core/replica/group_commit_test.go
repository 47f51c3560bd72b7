package replica

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
)

func TestGroupCommit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var sizes []int
		g := groupCommit{apply: func(b []byte, _ time.Duration) raft.ApplyFuture {
			sizes = append(sizes, len(b))
			return nil
		}}
		sent := func(when string, want ...int) {
			t.Helper()
			g.mu.Lock()
			defer g.mu.Unlock()
			if !slices.Equal(sizes, want) {
				t.Errorf("%s: sent %v, want %v", when, sizes, want)
			}
			sizes = nil
		}
		g.add(make([]byte, 1))
		sent("when quiet", 1)
		g.flush(time.Second)
		g.add(make([]byte, 2))
		g.add(make([]byte, 3))
		sent("while holding")
		g.flush(time.Second)
		sent("at the next flush", 2, 3)
		g.add(make([]byte, 4))
		g.add(make([]byte, maxGroupBytes))
		sent("with a large entry", 4, maxGroupBytes)
		start := time.Now()
		g.add(make([]byte, 5))()
		sent("without another flush", 5)
		if time.Since(start) != time.Second {
			t.Errorf("the entry waited for %s", time.Since(start))
		}
	})
}

func TestGroupSharesOneTimeout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		stalled := func(_ []byte, timeout time.Duration) raft.ApplyFuture { time.Sleep(timeout); return nil }
		g, start := groupCommit{apply: stalled}, time.Now()
		g.flush(time.Second)
		for range 20 {
			g.add(nil)
		}
		g.flush(0)
		if time.Since(start) > enqueueTimeout+time.Second {
			t.Errorf("the group blocked writes for %s", time.Since(start))
		}
	})
}
