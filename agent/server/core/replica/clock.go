package replica

import (
	"sync/atomic"
	"time"
)

// clock is this server's copy of the cluster's time. Once set, it runs on the monotonic clock, so a jump of the
// machine's wall clock doesn't move it. Package clock decides when to set it.
type clock struct{ setting atomic.Pointer[clockSetting] }

type clockSetting struct {
	to time.Time // has no monotonic reading
	at time.Time
}

// Time returns the cluster's time. Use it for everything that is stored or that expires, and time.Now for timeouts.
func (c *clock) Time() time.Time {
	s := c.setting.Load()
	if s == nil {
		return time.Now().Round(0)
	}
	return s.to.Add(time.Since(s.at))
}

// Now returns Time in Unix nanoseconds.
func (c *clock) Now() int64 { return c.Time().UnixNano() }

// SetTime sets the cluster's time. at is a result of time.Now, and to is the cluster's time at that moment.
func (c *clock) SetTime(to, at time.Time) { c.setting.Store(&clockSetting{to.Round(0), at}) }
