package standby

import (
	"time"

	"cube/agent/server/storage/walarchive"
	"cube/api"
)

// Commits wait for this long before the primary goes on without its standby. That costs nothing but protection.
const (
	maxStall = 2 * time.Second  // for one that confirms nothing
	maxLag   = 10 * time.Second // for one that is slow
)

// lag follows how a standby keeps up with its primary. It only counts what the primary has said.
type lag struct {
	goal      uint64 // where the primary's log ended when the standby had last caught up
	confirmed uint64
	// behind and stalled are zero while it keeps up, and while it advances.
	behind, stalled time.Time
}

// note reports whether the standby has all that the primary had at the previous look, and if not, whether that has
// lasted too long.
func (l *lag) note(primary walarchive.ReplicaState, now time.Time) (keepsUp, tooSlow bool) {
	if primary.Confirmed > 0 && primary.Confirmed >= l.goal {
		keepsUp = l.goal > 0
		*l = lag{goal: primary.End, confirmed: primary.Confirmed}
		return keepsUp, false
	}
	if primary.Confirmed > l.confirmed {
		l.confirmed = primary.Confirmed
		l.stalled = now
	}
	l.behind = api.Earliest(l.behind, now)
	l.stalled = api.Earliest(l.stalled, now)
	return false, now.Sub(l.stalled) >= maxStall || now.Sub(l.behind) >= maxLag
}
