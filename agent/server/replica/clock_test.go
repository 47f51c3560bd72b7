package replica

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestClockNeverGoesBack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var c clock
		start := time.Now()
		if got := c.now(); got != start.UnixNano() {
			t.Errorf("got %s, want the current time", time.Unix(0, got))
		}
		c.begin(start.Add(-time.Hour).UnixNano())
		if got := c.now(); got != start.UnixNano() {
			t.Errorf("got %s after an older state, want the current time", time.Unix(0, got))
		}
		c.begin(start.Add(time.Hour).UnixNano())
		time.Sleep(time.Minute)
		if got := c.now(); got != start.Add(time.Hour+time.Minute).UnixNano() {
			t.Errorf("got %s one minute after a state that is an hour ahead", time.Unix(0, got))
		}
	})
}
