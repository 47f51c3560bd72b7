package client

import (
	"slices"
	"time"

	"cube/api"
)

// stopHooks stops the hooks that should no longer run.
func (a *allocation) stopHooks(now time.Time, mayStart bool) {
	for i := range a.Hooks {
		if h := &a.Hooks[i]; !h.ended() && h.StopReason == "" && !a.mayRunHook(h, mayStart) {
			*h = step(*h, evStop{Reason: api.NewReason(api.ReasonHookStopped)}, nil, now)
		}
	}
}

// mayRunHook reports whether h may run in the allocation's current stage. It returns true if there isn't enough
// information to decide yet.
func (a *allocation) mayRunHook(h *allocation, mayStart bool) bool {
	if a.Stage == stageUnknown || a.Stage == stageExited || h.Stage == stageUnknown {
		return true
	}
	switch h.Kind {
	case api.KindPrestart:
		return a.currentHook(h) && a.Stage == stagePending
	case api.KindSidecar:
		return a.hasInstance() || a.waitsForOld() // sidecars stop after the main instance
	case api.KindPoststop:
		return a.Stage == stageCleanup && mayStart
	}
	// The hook's kind is unknown until the job specification arrives.
	return a.Stage != stageCleanup && a.Stage != stageTerminal
}

// addHooks adds the hooks that are due to start: the next prestart hook, all sidecars, or the next poststop hook.
func (a *allocation) addHooks(p *policy, mayStart bool) {
	kind := a.hooksToStart(mayStart)
	if p == nil || kind == "" {
		return
	}
	for i := range p.Hooks {
		hook := &p.Hooks[i]
		if hook.Kind != kind {
			continue
		}
		h := a.hook(hook.Name, a.Status.Restarts)
		if h == nil {
			added := allocation{
				ID: a.ID, Stage: stagePending, Status: api.AllocationStatus{ID: a.ID},
				assigned: a.hookAssigned(hook.Name, a.Status.Restarts, kind),
			}
			if kind == api.KindPrestart {
				added.Due = a.Due
			}
			a.Hooks = append(a.Hooks, added)
			h = &a.Hooks[len(a.Hooks)-1]
		}
		switch kind {
		case api.KindPrestart:
			if !h.ended() || h.Status.Phase != api.PhaseComplete {
				return // each prestart hook must succeed before the next starts
			}
		case api.KindPoststop:
			if !h.ended() {
				return // each poststop hook must finish, successfully or not, before the next starts
			}
		}
	}
}

// hooksToStart returns the kind of hook that may start in the current stage, or "" if there is none.
func (a *allocation) hooksToStart(mayStart bool) api.PartKind {
	switch a.Stage {
	case stagePending:
		if a.previousRunEnded() {
			return api.KindPrestart
		}
	case stageRunning:
		return api.KindSidecar
	case stageCleanup:
		othersRun := slices.ContainsFunc(a.Hooks, func(h allocation) bool {
			return h.Kind != api.KindPoststop && !h.ended()
		})
		if mayStart && a.Status.StartedAt != 0 && !othersRun {
			return api.KindPoststop
		}
	}
	return ""
}

// previousRunEnded reports whether all instances and hooks from previous runs have terminated, allowing the next run to
// start.
func (a *allocation) previousRunEnded() bool {
	return !a.waitsForOld() &&
		!slices.ContainsFunc(a.Hooks, func(h allocation) bool { return !a.currentHook(&h) && !h.ended() })
}

// waitsForHooks reports whether the main instance is blocked on prestart hooks or on hooks from previous runs.
func (a *allocation) waitsForHooks(p *policy) bool {
	if !a.HasHooks && len(a.Hooks) == 0 && !p.hasHooks() {
		return false
	}
	if p == nil || !a.previousRunEnded() {
		return true
	}
	for i := range p.Hooks {
		if p.Hooks[i].Kind != api.KindPrestart {
			continue
		}
		if h := a.hook(p.Hooks[i].Name, a.Status.Restarts); h == nil || !h.ended() ||
			h.Status.Phase != api.PhaseComplete {
			return true
		}
	}
	return false
}
