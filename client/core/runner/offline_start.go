package runner

import (
	"context"
	"slices"
	"time"

	"cube/api"
	"cube/api/wording"
	"cube/client/core/instance"
)

// ServerWait is how long a starting agent waits for a server before it starts instances on its own. The servers may
// have moved them while the machine was off. The wait covers an election among servers that boot at the same time.
const ServerWait = 20 * time.Second

// mayStartOffline reports whether the allocation may start although the node has not registered yet.
func (r *Loop) mayStartOffline(a *instance.Allocation) bool {
	return !r.refused && !time.Now().Before(r.offlineAt) && a.NeedsServer(r.Policy(a)) == ""
}

// advanceOffline revisits a waiting allocation when the wait for a server is over, and logs what becomes of it.
func (r *Loop) advanceOffline(a *instance.Allocation, p *instance.Policy, now time.Time) {
	if a.Announced() || !r.awaitsRegistration(a) {
		return
	}
	if now.Before(r.offlineAt) {
		r.WakeAt(a, r.offlineAt)
		return
	}
	note(a, instance.Announced{})
	name := api.InstanceName(a.Job(), a.Task(), a.Slot())
	if why := a.NeedsServer(p); why != "" {
		r.cfg.Log.Warn("instance is waiting for a server", "instance", name,
			"reason", wording.Reason(why.New()))
	} else {
		r.cfg.Log.Warn("starting instance without a server, because it ran here before", "instance", name)
	}
}

// Waiting returns the instances that can't start until the node has reached a server, each with its reason.
func (r *Handle) Waiting(ctx context.Context) []string {
	var waiting []string
	err := r.PostAndWait(ctx, func(r *Loop) {
		for _, a := range r.allocs {
			if why := a.NeedsServer(r.Policy(a)); why != "" && r.awaitsRegistration(a) {
				name := api.InstanceName(a.Job(), a.Task(), a.Slot())
				waiting = append(waiting, name+" ("+wording.Reason(why.New())+")")
			}
		}
	})
	if err != nil {
		return nil
	}
	slices.Sort(waiting)
	return waiting
}

func (r *Loop) awaitsRegistration(a *instance.Allocation) bool {
	if r.registered || r.refused {
		return false
	}
	return a.Stage() == instance.StagePending || a.Stage() == instance.StageExited
}

// RegistrationRefused records that a server has rejected the node, so nothing starts without one.
func (r *Loop) RegistrationRefused() { r.refused = true }
