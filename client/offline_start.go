package client

import (
	"time"

	"cube/api"
	"cube/api/wording"
	"cube/client/instance"
)

// serverWait is how long a starting agent waits for a server before it starts instances on its own. The servers may
// have moved them while the machine was off. The wait covers an election among servers that boot at the same time.
const serverWait = 20 * time.Second

// mayStartOffline reports whether the allocation may start although the node has not registered yet.
func (r *runner) mayStartOffline(a *instance.Allocation) bool {
	return !r.refused && !time.Now().Before(r.offlineAt) && a.NeedsServer(r.policy(a)) == ""
}

// advanceOffline revisits a waiting allocation when the wait for a server is over, and logs what becomes of it.
func (r *runner) advanceOffline(a *instance.Allocation, p *instance.Policy, now time.Time) {
	if r.registered || r.refused || a.Announced || a.Stage != instance.StagePending && a.Stage != instance.StageExited {
		return
	}
	if now.Before(r.offlineAt) {
		r.wakeAt(a, r.offlineAt)
		return
	}
	a.Announced = true
	name := api.InstanceName(a.Job, a.Task, a.Slot)
	if why := a.NeedsServer(p); why != "" {
		r.log.Warn("instance is waiting for a server", "instance", name, "reason", wording.Reason(api.NewReason(why)))
	} else {
		r.log.Warn("starting instance without a server, because it ran here before", "instance", name)
	}
}
