package instance

import (
	"slices"
	"time"

	"cube/api"
	"cube/api/reason"
	"cube/internal/model"
)

// reloadState tracks whether an instance stays healthy after its files have changed. It is not persisted. After a
// restart, the agent refreshes all files, and the wait starts over.
type reloadState struct {
	version uint64    // job version whose files were last written and reloaded
	since   time.Time // when the instance became healthy after the reload; zero while it is failing
}

// ReloadedVersion returns the job version whose files were last written and reloaded, or 0 if there is none.
func (a *State) ReloadedVersion() uint64 { return a.reload.version }

// reloading reports whether the instance's files have been updated to its job version, but the instance hasn't yet been
// healthy for long enough.
func (a *State) reloading() bool {
	return a.reload.version == a.Version && a.Status.ProvenVersion != a.Version
}

// reloadEnd returns when the instance will have run with its new files for min_healthy_time. It returns the zero time
// if the instance is failing or isn't reloading.
func (a *State) reloadEnd(p *Policy) time.Time {
	if !a.reloading() || a.reload.since.IsZero() {
		return time.Time{}
	}
	return a.reload.since.Add(p.MinHealthy)
}

// updateReload sets Status.ProvenVersion once min_healthy_time has elapsed and every check has passed since then. A
// single failed probe restarts the wait, since the instance may only be marked unhealthy after several failures.
func (a *State) updateReload(p *Policy, now time.Time) {
	if !a.reloading() || p == nil {
		return
	}
	var checks []checkState
	if a.health != nil {
		checks = a.health.checks
	}
	down := a.Stage != StageRunning || a.Status.Health == api.HealthUnhealthy
	failedLastProbe := func(c checkState) bool { return c.output != "" && !c.routingOnly }
	if down || slices.ContainsFunc(checks, failedLastProbe) {
		a.reload.since = time.Time{}
		return
	}
	if a.reload.since.IsZero() {
		a.reload.since = now
	}
	end := a.reloadEnd(p)
	probed := len(checks) == len(p.Checks) &&
		!slices.ContainsFunc(checks, func(c checkState) bool { return c.began.Before(end) })
	if a.Status.Health == api.HealthHealthy && !now.Before(end) && probed {
		a.setStatus(func(s *model.AllocationStatus) { s.ProvenVersion = a.Version })
	}
}

// Settled reports whether the allocation is running and none of its sidecars is starting. A container that is starting
// can't be signaled yet.
func (a *State) Settled() bool {
	return a.Stage == StageRunning &&
		!slices.ContainsFunc(a.Hooks, func(h State) bool { return h.Stage == StageStarting })
}

// NetworkReplaced means that the task whose network the instance uses has a new container.
type NetworkReplaced struct{ Owner string }

func (e NetworkReplaced) apply(a *State, _ *Policy, _ time.Time) {
	a.restartRunning(reason.NetworkReplaced.New(e.Owner))
}

// restartRunning restarts a running instance. This is not a failure, so the restart policy doesn't apply.
func (a *State) restartRunning(reason api.Reason) {
	if a.Stage == StageRunning {
		a.restartExcused(reason, time.Time{})
		a.Replacing = true
	}
}
