package instance

import (
	"time"

	"cube/api"
	"cube/internal/lib/model"
)

// evictionDelay is the shortest delay before an evicted instance restarts. It is likely to fill the disk again.
const evictionDelay = time.Minute

// Evicted means that the instance is filling the node's disk. It counts against the restart policy.
type Evicted struct {
	Reason api.Reason
	Final  bool // the allocation must end, because a restart would keep its files
}

func (e Evicted) apply(a *State, p *Policy, now time.Time) {
	if a.Stage != StageRunning {
		return
	}
	a.setStatus(func(s *model.AllocationStatus) { s.Failure = model.FailureExit })
	if e.Final {
		a.stopFailed(e.Reason)
		return
	}
	if p != nil {
		p = new(*p)
		p.Restart.Delay = max(p.Restart.Delay, evictionDelay)
	}
	a.replace(p, e.Reason, now)
}
