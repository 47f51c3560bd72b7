package rebalance

import (
	"fmt"
	"sync/atomic"
	"time"

	"cube/api/cron"
	"cube/internal/lib/signal"
)

// QuietHours holds the weekly period in which the leader doesn't move healthy instances on its own. The zero value has
// no quiet hours. All methods are safe for concurrent use.
type QuietHours struct {
	setting atomic.Pointer[quietSetting]
	changed signal.Broadcast
}

type quietSetting struct {
	text   string
	window *cron.Window
}

// Set replaces the quiet hours. See cron.ParseWindow for the format. An empty string disables them. If the text is
// invalid, Set returns an error and changes nothing.
func (q *QuietHours) Set(text string) (err error) {
	next := &quietSetting{text: text}
	if text != "" {
		if next.window, err = cron.ParseWindow(text); err != nil {
			return fmt.Errorf("invalid quiet_hours %.80q: %w", text, err)
		}
	}
	q.setting.Store(next)
	q.changed.Notify()
	return nil
}

// String returns the text that was last set.
func (q *QuietHours) String() string {
	if s := q.setting.Load(); s != nil {
		return s.text
	}
	return ""
}

// End returns the time at which the current quiet hours end, or the zero time outside of quiet hours.
func (q *QuietHours) End(now time.Time) time.Time {
	if s := q.setting.Load(); s != nil {
		return s.window.End(now)
	}
	return time.Time{}
}
