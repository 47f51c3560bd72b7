package instance

import (
	"cmp"
	"slices"
	"time"

	"cube/api"
	"cube/api/reason"
	"cube/api/wording"
	"cube/client/driver"
	"cube/internal/model"
)

// In this package, "hook" covers sidecars as well as prestart and poststop hooks. Hooks have the same lifecycle as main
// instances, so each one is modeled as a nested allocation in State.Hooks. The servers only see the main
// allocation.

// Ref identifies an allocation or one of its hooks.
type Ref struct {
	ID   api.ID
	Part string // "" for the allocation itself
	Of   uint32 // the main instance's run that this hook belongs to
}

// Ref returns the reference to this allocation or hook.
func (a *State) Ref() Ref { return Ref{a.ID, a.Part, a.Of} }

// RefOf returns the reference to the allocation or hook that an instance belongs to.
func RefOf(k driver.Key) Ref { return Ref{k.Allocation, k.Part, k.Of} }

// HookEvent is an event addressed to a specific hook.
type HookEvent struct {
	Ref   Ref
	Event Event
}

// stepHook delivers e to the target hook. Events for removed hooks are ignored.
func (a *State) stepHook(e HookEvent, p *Policy, now time.Time) {
	a.Hooks = slices.Clone(a.Hooks)
	if h := a.Hook(e.Ref.Part, e.Ref.Of); h != nil {
		h.step(e.Event, p.Hook(h.Part), now)
	}
}

// stepHooks passes an event to all hooks.
func (a *State) stepHooks(event Event, p *Policy, now time.Time) {
	a.Hooks = slices.Clone(a.Hooks)
	for i := range a.Hooks {
		a.Hooks[i].step(event, p.Hook(a.Hooks[i].Part), now)
	}
}

// Hook returns the hook with the given name and run, or nil if there is none.
func (a *State) Hook(name string, run uint32) *State {
	for i := range a.Hooks {
		if h := &a.Hooks[i]; h.Part == name && h.Of == run {
			return h
		}
	}
	return nil
}

// hookAssigned derives a hook's assignment fields from the main allocation.
func (a *State) hookAssigned(name string, run uint32, kind api.PartKind) Assigned {
	return Assigned{Job: a.Job, Task: a.Task, Slot: a.Slot, Version: a.Version, Driver: a.Driver, Part: name, Of: run,
		Kind: kind}
}

// currentHook reports whether h belongs to the current run. Hooks from previous runs must be stopped.
func (a *State) currentHook(h *State) bool { return h.Of == a.Status.Restarts }

// Ended reports whether the allocation or hook has terminated and will not be restarted.
func (a *State) Ended() bool { return a.Stage == StageTerminal }

// completed reports whether the hook has ended with the phase "complete".
func (a *State) completed() bool { return a.Ended() && a.Status.Phase == api.PhaseComplete }

// usesHooks reports whether the allocation's state or its policy shows any sidecars or hooks.
func (a *State) usesHooks(p *Policy) bool { return a.HasHooks || len(a.Hooks) > 0 || p.hasHooks() }

// isRemoved reports whether the hook is terminal and all of its instances have been removed.
func (a *State) isRemoved() bool { return a.Ended() && len(a.Old) == 0 && a.Busy == OpNone }

// IsCleanedUp reports whether everything that belongs to a terminal allocation has been removed.
func (a *State) IsCleanedUp() bool {
	if len(a.Old) > 0 || a.Busy != OpNone {
		return false
	}
	for i := range a.Hooks {
		if !a.Hooks[i].isRemoved() {
			return false
		}
	}
	return true
}

// syncHooks determines which hooks to start or stop and propagates hook failures to the allocation. It performs no I/O.
// It runs after every change to the allocation. New poststop hooks are only started if mayStart is true.
func (a *State) syncHooks(p *Policy, now time.Time, mayStart bool) {
	if a.Part != "" || !a.usesHooks(p) {
		return
	}
	a.HasHooks = a.HasHooks || p.hasHooks()
	a.Hooks = slices.Clone(a.Hooks)
	for i := range a.Hooks {
		h := &a.Hooks[i]
		h.Assigned = a.hookAssigned(h.Part, h.Of, cmp.Or(h.Kind, p.HookKind(h.Part)))
	}
	a.applyHookFailures(p, now)
	a.stopHooks(now, mayStart)
	a.addHooks(p, mayStart)
	a.Hooks = slices.DeleteFunc(a.Hooks, func(h State) bool { return !a.currentHook(&h) && h.isRemoved() })
	if a.Stage == StageCleanup && a.allHooksEnded() {
		a.finishCleanup()
	}
	a.reportHookProgress()
	a.reportMissingImage()
}

func (a *State) allHooksEnded() bool {
	for i := range a.Hooks {
		if !a.Hooks[i].Ended() {
			return false
		}
	}
	return true
}

// mustKeepHook reports whether a finished hook's container must be kept. A prestart container is kept until the main
// instance starts, so that a restarted agent can tell that the hook has already run.
func (a *State) mustKeepHook(h *State) bool {
	currentPrestart := h.Kind == api.KindPrestart && a.currentHook(h)
	beforeStart := a.Stage == StagePending || a.Stage == StageStarting
	return currentPrestart && beforeStart
}

// reportHookProgress updates the status to show which hook the allocation is waiting for.
func (a *State) reportHookProgress() {
	for i := range a.Hooks {
		h := &a.Hooks[i]
		progress := h.Status.Message
		switch {
		case h.Stage == StageRunning:
			progress = reason.Running.New()
		case h.Stage != StageStarting || progress == "":
			continue
		}
		switch {
		case h.Kind == api.KindPrestart && a.Stage == StagePending:
			a.setStatus(func(s *model.AllocationStatus) {
				s.Phase, s.Message = api.PhasePreparing, h.HookReason(progress)
			})
		case h.Kind == api.KindPoststop && a.Stage == StageCleanup:
			a.setStatus(func(s *model.AllocationStatus) {
				s.Message = reason.Join(a.Outcome.Message, h.HookReason(progress))
			})
		}
	}
}

// HookReason annotates r with the hook's name.
func (a *State) HookReason(r api.Reason) api.Reason {
	return reason.Hook.New(string(a.Kind), a.Part, r)
}

// sameHooks reports whether two lists of hooks would be stored identically in state.db.
func sameHooks(a, b []State) bool {
	return slices.EqualFunc(a, b, func(x, y State) bool {
		return x.Stage == y.Stage && x.Status == y.Status && x.StopReason == y.StopReason
	})
}

// stopHooks stops the hooks that should no longer run.
func (a *State) stopHooks(now time.Time, mayStart bool) {
	for i := range a.Hooks {
		h := &a.Hooks[i]
		if h.Ended() || h.StopReason != "" {
			continue
		}
		if !a.mayRunHook(h, mayStart) {
			h.step(Stop{Reason: reason.HookStopped.New()}, nil, now)
		}
	}
}

// mayRunHook reports whether h may run in the allocation's current stage. It returns true if there isn't enough
// information to decide yet.
func (a *State) mayRunHook(h *State, mayStart bool) bool {
	if a.Stage == StageUnknown || a.Stage == StageExited || h.Stage == StageUnknown {
		return true
	}
	switch h.Kind {
	case api.KindPrestart:
		return a.currentHook(h) && a.Stage == StagePending
	case api.KindSidecar:
		return a.HasInstance() || a.waitsForOld() // sidecars stop after the main instance
	case api.KindPoststop:
		return a.Stage == StageCleanup && mayStart
	}
	// The hook's kind is unknown until the job specification arrives.
	return a.Stage != StageCleanup && a.Stage != StageTerminal
}

// addHooks adds the hooks that are due to start: the next prestart hook, all sidecars, or the next poststop hook.
func (a *State) addHooks(p *Policy, mayStart bool) {
	kind := a.hooksToStart(mayStart)
	if p == nil || kind == "" {
		return
	}
	for i := range p.Hooks {
		hook := &p.Hooks[i]
		if hook.Kind != kind {
			continue
		}
		h := a.Hook(hook.Name, a.Status.Restarts)
		if h == nil {
			added := State{
				ID: a.ID, Stage: StagePending, Status: model.AllocationStatus{ID: a.ID},
				Assigned: a.hookAssigned(hook.Name, a.Status.Restarts, kind),
			}
			if kind == api.KindPrestart {
				added.Due = a.Due
			}
			a.Hooks = append(a.Hooks, added)
			h = &a.Hooks[len(a.Hooks)-1]
		}
		switch kind {
		case api.KindPrestart:
			if !h.Ended() || h.Status.Phase != api.PhaseComplete {
				return // each prestart hook must succeed before the next starts
			}
		case api.KindPoststop:
			if !h.Ended() {
				return // each poststop hook must finish, successfully or not, before the next starts
			}
		}
	}
}

// hooksToStart returns the kind of hook that may start in the current stage, or "" if there is none.
func (a *State) hooksToStart(mayStart bool) api.PartKind {
	switch a.Stage {
	case StagePending:
		if a.previousRunEnded() {
			return api.KindPrestart
		}
	case StageRunning:
		return api.KindSidecar
	case StageCleanup:
		othersRun := slices.ContainsFunc(a.Hooks, func(h State) bool {
			return h.Kind != api.KindPoststop && !h.Ended()
		})
		if mayStart && a.Status.StartedAt != 0 && !othersRun {
			return api.KindPoststop
		}
	}
	return ""
}

// previousRunEnded reports whether all instances and hooks from previous runs have terminated, allowing the next run to
// start.
func (a *State) previousRunEnded() bool {
	leftFromPreviousRun := func(h State) bool { return !a.currentHook(&h) && !h.Ended() }
	return !a.waitsForOld() && !slices.ContainsFunc(a.Hooks, leftFromPreviousRun)
}

// waitsForHooks reports whether the main instance is blocked on prestart hooks or on hooks from previous runs.
func (a *State) waitsForHooks(p *Policy) bool {
	if !a.usesHooks(p) {
		return false
	}
	if p == nil || !a.previousRunEnded() {
		return true
	}
	for i := range p.Hooks {
		if p.Hooks[i].Kind != api.KindPrestart {
			continue
		}
		if h := a.Hook(p.Hooks[i].Name, a.Status.Restarts); h == nil || !h.completed() {
			return true
		}
	}
	return false
}

// applyHookFailures restarts or stops the allocation if any hook in the current run has failed permanently.
func (a *State) applyHookFailures(p *Policy, now time.Time) {
	if p == nil {
		return
	}
	for i := range a.Hooks {
		h := &a.Hooks[i]
		failedByItself := h.Ended() && h.Status.Phase == api.PhaseFailed && h.StopReason == ""
		if !a.currentHook(h) || !failedByItself {
			continue
		}
		switch {
		case h.Kind == api.KindPrestart && a.Stage == StagePending:
			a.prestartFailed(h, p, now)
			return
		case h.Kind == api.KindSidecar && a.Stage == StageRunning:
			a.recordHookFailure(h)
			a.stopFailed(h.HookReason(h.Status.Message))
			return
		}
	}
}

func (a *State) prestartFailed(h *State, p *Policy, now time.Time) {
	a.recordHookFailure(h)
	message := h.Status.Message
	if h.Status.Failure == model.FailureImageDenied {
		a.awaitLogin(p, h.HookReason(reason.Without(message, reason.LogIn)), reason.Only(message, reason.LogIn), now)
		return
	}
	a.restartOrFail(p, restartRequest{reason: h.HookReason(message)}, now)
}

// recordHookFailure copies the result of a failed hook to the allocation's status.
func (a *State) recordHookFailure(h *State) {
	a.setStatus(func(s *model.AllocationStatus) {
		s.Failure = cmp.Or(h.Status.Failure, model.FailureExit)
		s.ExitCode = h.Status.ExitCode
		s.Signal = h.Status.Signal
		s.FinishedAt = h.Status.FinishedAt
	})
}

// reportMissingImage notifies the servers when a sidecar can't pull its image, so that deployments don't wait for the
// allocation. If the sidecar sets force_pull, this can happen even after the main instance has started.
func (a *State) reportMissingImage() {
	if a.Stage != StageRunning {
		return
	}
	i := slices.IndexFunc(a.Hooks, func(h State) bool { return a.currentHook(&h) && h.Status.Failure.OfImage() })
	a.setStatus(func(s *model.AllocationStatus) {
		if i >= 0 {
			s.Failure = a.Hooks[i].Status.Failure
		} else if s.Failure.OfImage() {
			s.Failure = model.FailureNone
		}
	})
}

// finishCleanup marks the allocation as terminal once its last hook has finished.
func (a *State) finishCleanup() {
	phase, message := a.Outcome.Phase, a.Outcome.Message
	for i := range a.Hooks {
		if h := &a.Hooks[i]; h.Kind == api.KindPoststop && h.Status.Phase == api.PhaseFailed {
			message = reason.Join(message, h.HookReason(h.Status.Message))
		}
	}
	a.Stage, a.Outcome = StageTerminal, nil
	a.setStatus(func(s *model.AllocationStatus) { s.Phase, s.Message = phase, message })
}

// HookStatuses returns the state of the current run's hooks, in the order they appear in the task file.
func (a *State) HookStatuses(p *Policy) []api.PartStatus {
	if p == nil {
		return nil
	}
	var out []api.PartStatus
	for i := range p.Hooks {
		s := api.PartStatus{Name: p.Hooks[i].Name, Kind: p.Hooks[i].Kind}
		if h := a.Hook(s.Name, a.Status.Restarts); h != nil {
			st := &h.Status
			s.Phase, s.Restarts, s.Message = st.Phase, int(st.Restarts), wording.Reason(st.Message)
			if st.StartedAt > 0 {
				s.StartedAt = time.UnixMilli(st.StartedAt).UTC()
			}
			if st.FinishedAt > 0 {
				code := int(st.ExitCode)
				s.FinishedAt = time.UnixMilli(st.FinishedAt).UTC()
				s.ExitCode = &code
				s.Signal = int(st.Signal)
				s.OOM = st.Failure == model.FailureOOM
			}
		}
		out = append(out, s)
	}
	return out
}
