package client

import (
	"cmp"
	"slices"
	"time"

	"cube/api"
	"cube/client/driver"
)

// In this package, "hook" covers sidecars as well as prestart and poststop hooks. Hooks have the same lifecycle as main
// instances, so each one is modeled as a nested allocation in allocation.Hooks. The servers only see the main
// allocation.

// instanceRef identifies an allocation or one of its hooks.
type instanceRef struct {
	ID   api.ID
	Part string // "" for the allocation itself
	Of   uint32 // the main instance's run that this hook belongs to
}

func (a *allocation) ref() instanceRef { return instanceRef{a.ID, a.Part, a.Of} }

func refOf(k driver.Key) instanceRef { return instanceRef{k.Allocation, k.Part, k.Of} }

// evHook is an event addressed to a specific hook.
type evHook struct {
	Ref   instanceRef
	Event any
}

// stepHook delivers e to the target hook. Events for removed hooks are ignored.
func (a *allocation) stepHook(e evHook, p *policy, now time.Time) {
	a.Hooks = slices.Clone(a.Hooks)
	if h := a.hook(e.Ref.Part, e.Ref.Of); h != nil {
		*h = step(*h, e.Event, p.hook(h.Part), now)
	}
}

// stepHooks passes an event to all hooks.
func (a *allocation) stepHooks(event any, p *policy, now time.Time) {
	a.Hooks = slices.Clone(a.Hooks)
	for i := range a.Hooks {
		a.Hooks[i] = step(a.Hooks[i], event, p.hook(a.Hooks[i].Part), now)
	}
}

// hook returns the hook with the given name and run, or nil if there is none.
func (a *allocation) hook(name string, run uint32) *allocation {
	for i := range a.Hooks {
		if h := &a.Hooks[i]; h.Part == name && h.Of == run {
			return h
		}
	}
	return nil
}

// hookAssigned derives a hook's assignment fields from the main allocation.
func (a *allocation) hookAssigned(name string, run uint32, kind api.PartKind) assigned {
	return assigned{Job: a.Job, Task: a.Task, Slot: a.Slot, Version: a.Version, Driver: a.Driver, Part: name, Of: run,
		Kind: kind}
}

// currentHook reports whether h belongs to the current run. Hooks from previous runs must be stopped.
func (a *allocation) currentHook(h *allocation) bool { return h.Of == a.Status.Restarts }

// ended reports whether the hook has terminated and will not be restarted.
func (a *allocation) ended() bool { return a.Stage == stageTerminal }

// isRemoved reports whether the hook is terminal and all of its instances have been removed.
func (a *allocation) isRemoved() bool { return a.ended() && len(a.Old) == 0 && a.busy == opNone }

// isCleanedUp reports whether everything that belongs to a terminal allocation has been removed.
func (a *allocation) isCleanedUp() bool {
	return len(a.Old) == 0 && a.busy == opNone && a.data != dataFetching &&
		!slices.ContainsFunc(a.Hooks, func(h allocation) bool { return !h.isRemoved() })
}

// syncHooks determines which hooks to start or stop and propagates hook failures to the allocation. It performs no I/O.
// The runner calls it after every change to the allocation. New poststop hooks are only started if mayStart is true.
func (a *allocation) syncHooks(p *policy, now time.Time, mayStart bool) {
	if a.Part != "" || !a.HasHooks && len(a.Hooks) == 0 && !p.hasHooks() {
		return
	}
	a.HasHooks = a.HasHooks || p.hasHooks()
	a.Hooks = slices.Clone(a.Hooks)
	for i := range a.Hooks {
		h := &a.Hooks[i]
		h.assigned = a.hookAssigned(h.Part, h.Of, cmp.Or(h.Kind, p.hookKind(h.Part)))
	}
	a.applyHookFailures(p, now)
	a.stopHooks(now, mayStart)
	a.addHooks(p, mayStart)
	a.Hooks = slices.DeleteFunc(a.Hooks, func(h allocation) bool { return !a.currentHook(&h) && h.isRemoved() })
	if a.Stage == stageCleanup && !slices.ContainsFunc(a.Hooks, func(h allocation) bool { return !h.ended() }) {
		a.finishCleanup()
	}
	a.reportHookProgress()
	a.reportMissingImage()
}

// mustKeepHook reports whether a finished hook's container must be kept. A prestart container is kept until the main
// instance starts, so that a restarted agent can tell that the hook has already run.
func (a *allocation) mustKeepHook(h *allocation) bool {
	return h.Kind == api.KindPrestart && a.currentHook(h) && (a.Stage == stagePending || a.Stage == stageStarting)
}

// reportHookProgress updates the status to show which hook the allocation is waiting for.
func (a *allocation) reportHookProgress() {
	for i := range a.Hooks {
		h := &a.Hooks[i]
		progress := h.Status.Message
		switch {
		case h.Stage == stageRunning:
			progress = api.NewReason(api.ReasonRunning)
		case h.Stage != stageStarting || progress == "":
			continue
		}
		switch {
		case h.Kind == api.KindPrestart && a.Stage == stagePending:
			a.setStatus(func(s *api.AllocationStatus) {
				s.Phase, s.Message = api.PhasePreparing, h.hookReason(progress)
			})
		case h.Kind == api.KindPoststop && a.Stage == stageCleanup:
			a.setStatus(func(s *api.AllocationStatus) {
				s.Message = api.JoinReasons(a.Outcome.Message, h.hookReason(progress))
			})
		}
	}
}

// hookReason annotates r with the hook's name.
func (a *allocation) hookReason(r api.Reason) api.Reason {
	return api.NewReason(api.ReasonHook, a.Kind, a.Part, r)
}

// sameHooks reports whether two lists of hooks would be stored identically in state.db.
func sameHooks(a, b []allocation) bool {
	return slices.EqualFunc(a, b, func(x, y allocation) bool {
		return x.Stage == y.Stage && x.Status == y.Status && x.StopReason == y.StopReason
	})
}

func (p *policy) hasHooks() bool { return p != nil && len(p.Hooks) > 0 }

// hookKind returns the kind of the named hook, or "" if it is unknown.
func (p *policy) hookKind(name string) api.PartKind {
	if p != nil {
		for i := range p.Hooks {
			if p.Hooks[i].Name == name {
				return p.Hooks[i].Kind
			}
		}
	}
	return ""
}

// hook returns the policy for the named hook.
func (p *policy) hook(name string) *policy {
	if p == nil {
		return nil
	}
	for i := range p.Hooks {
		h := &p.Hooks[i]
		switch {
		case h.Name != name:
		case h.Kind == api.KindSidecar:
			return &policy{Restart: p.Restart, Batch: p.Batch, Memory: h.Resources.MemoryLimit()}
		default:
			return &policy{RunsOnce: true, Batch: true, Memory: h.Resources.MemoryLimit(), MaxRun: h.Timeout}
		}
	}
	return &policy{RunsOnce: true, Batch: true} // the hook is from an older job version and just needs to be stopped
}
