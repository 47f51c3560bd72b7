package tunnel

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestFullWindowWaitsButNotForDroppedPackets(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWindow()
		expect := func(packets int, want time.Duration) {
			t.Helper()
			start := time.Now()
			w.enter(packets)
			w.wait()
			if time.Since(start) != want {
				t.Errorf("waited for %s, want %s", time.Since(start), want)
			}
		}
		w.leave(100)
		expect(windowSize-1, 0)
		time.AfterFunc(time.Millisecond, func() { w.leave(windowSize) })
		expect(1, time.Millisecond)
		expect(windowSize, windowTimeout)
		expect(1, 0)
	})
}
