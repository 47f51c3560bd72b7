package link

import (
	"testing"
	"testing/synctest"
	"time"
)

// probedConn reports the time of each probe.
type probedConn struct {
	Conn
	probes chan time.Time
}

func (c probedConn) Probe() { c.probes <- time.Now() }

func TestSlowServerIsProbedLater(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		conn := probedConn{probes: make(chan time.Time)}
		s := &session{conn: conn}
		for _, c := range []struct{ latency, want time.Duration }{
			{time.Millisecond, time.Second},
			{2 * time.Second, 6 * time.Second},
			{time.Minute, 10 * time.Second},
		} {
			s.latency.Store(int64(c.latency))
			start := time.Now()
			s.probeIfSlow()
			if got := (<-conn.probes).Sub(start); got != c.want {
				t.Errorf("after an answer that took %s, the probe came after %s, want %s", c.latency, got, c.want)
			}
		}
	})
}
