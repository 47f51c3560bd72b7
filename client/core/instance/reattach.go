package instance

import (
	"cmp"
	"slices"
	"time"

	"cube/api"
	"cube/api/reason"
	"cube/client/driver"
	"cube/internal/model"
)

// markUnknown moves the allocation and its hooks to StageUnknown, skipping any that are terminal.
func (a *State) markUnknown() {
	if a.Stage != StageTerminal && a.Stage != StageCleanup {
		a.Stage = StageUnknown
	}
	for i := range a.Hooks {
		a.Hooks[i].markUnknown()
	}
}

// AwaitsDriver reports whether the allocation or any of its hooks is still waiting for the driver's instance list.
func (a *State) AwaitsDriver() bool {
	return a.Stage == StageUnknown ||
		slices.ContainsFunc(a.Hooks, func(h State) bool { return h.Stage == StageUnknown })
}

// reattach reconciles the allocation and its hooks with the instances that the named driver has listed. A zero
// allocation is rebuilt from the instances' labels, in which case found must not be empty. The job is only known after
// that, so the policy is passed as a function.
func (a *State) reattach(driverName string, found []driver.Instance, policy func() *Policy, now time.Time) {
	mains, hooks := splitHooks(found)
	if a.ID != 0 {
		a.adopt(a.ID, mains, policy(), now)
	} else {
		last := found[len(found)-1]
		a.adopt(last.Handle.Key.Allocation, mains, nil, now)
		if len(mains) == 0 { // only hooks were found
			a.Job = last.Job
			a.Task = last.Task
			a.Version = last.Version
			a.Status.Restarts = last.Handle.Key.Of
		}
	}
	a.Driver = driverName
	a.adoptHooks(hooks, policy(), now)
}

// adopt reconciles the allocation with the instances listed by its driver. It is the zero State if it is not in
// state.db. The latest instance is adopted if its labels match. All others will be removed.
func (a *State) adopt(id api.ID, found []driver.Instance, p *Policy, now time.Time) {
	known := a.ID != 0
	if !known {
		*a = State{ID: id, Stage: StageUnknown, Status: model.AllocationStatus{ID: id}}
	}
	var latest *driver.Instance
	for i := range found {
		in := &found[i]
		if known && !a.ownsInstance(in) {
			continue
		}
		if latest == nil || in.Handle.Key.Restarts > latest.Handle.Key.Restarts {
			latest = in
		}
	}
	a.Instance = driver.Handle{}
	for i := range found {
		if in := &found[i]; in != latest && !slices.Contains(a.Old, in.Handle) {
			a.Old = append(slices.Clip(a.Old), in.Handle)
		}
	}
	if a.Stage != StageUnknown {
		return
	}
	a.Outcome = nil
	if latest != nil {
		a.adoptInstance(latest, p, now)
	} else {
		a.adoptMissing(p, now)
	}
	if a.StopReason != "" {
		a.requestStop(a.StopReason)
	}
}

// ownsInstance reports whether an instance belongs to the current run or a later one. A later run exists if the agent
// crashed before it saved its state.
func (a *State) ownsInstance(in *driver.Instance) bool {
	if a.Stage != StageUnknown || in.Handle.Key.Restarts < a.Status.Restarts {
		return false
	}
	sameTask := in.Job == a.Job && in.Task == a.Task
	knownVersion := in.Version == a.StartedVersion || in.Version == a.Version
	return sameTask && knownVersion
}

// adoptInstance makes an existing instance the current one.
func (a *State) adoptInstance(in *driver.Instance, p *Policy, now time.Time) {
	if a.Job == "" {
		a.Job = in.Job
		a.Task = in.Task
		a.Version = in.Version
	}
	a.Instance, a.StartedVersion = in.Handle, in.Version
	// The instance is in Old if an earlier agent found it unstarted and retired it.
	a.Old = slices.DeleteFunc(slices.Clone(a.Old), func(h driver.Handle) bool { return h == in.Handle })
	mayStartAgain := p != nil && (!p.RunsOnce || a.Part != "")
	if in.Unstarted && mayStartAgain {
		// The engine may still finish this start, so the next attempt waits for the removal. That attempt doesn't count
		// as a restart.
		a.retire()
		a.Stage, a.Replacing = StagePending, true
		a.setStatus(func(s *model.AllocationStatus) {
			s.Restarts, s.Phase = in.Handle.Key.Restarts, api.PhasePreparing
		})
		return
	}
	a.Stage, a.Replacing = StageRunning, false
	a.setStatus(func(s *model.AllocationStatus) {
		if s.Phase != api.PhaseRunning || s.Restarts != in.Handle.Key.Restarts {
			s.Message, s.Health = "", api.HealthUnknown
		}
		s.Restarts, s.Phase = in.Handle.Key.Restarts, api.PhaseRunning
		if !in.StartedAt.IsZero() {
			s.StartedAt = in.StartedAt.UnixMilli()
		}
	})
	if in.Running {
		a.Exit = nil
		return
	}
	x := driver.Exit{Code: -1, Message: string(reason.ExitUnseen.New()), FinishedAt: now}
	if in.Exit != nil {
		x = *in.Exit
		if x.FinishedAt.IsZero() {
			x.FinishedAt = now
		}
	}
	a.afterExit(x, p, now)
}

// adoptMissing updates an allocation that has no instance.
func (a *State) adoptMissing(p *Policy, now time.Time) {
	if a.Status.Phase != api.PhaseRunning {
		a.Stage = StagePending
		return
	}
	x := goneExit(now)
	if a.Exit != nil {
		x = *a.Exit
	}
	a.afterExit(x, p, now)
}

// goneExit stands in for the exit of an instance that no longer exists.
func goneExit(now time.Time) driver.Exit {
	return driver.Exit{Code: -1, Message: string(reason.InstanceGone.New()), FinishedAt: now}
}

// splitHooks separates main instances from hooks.
func splitHooks(found []driver.Instance) (mains, hooks []driver.Instance) {
	for _, in := range found {
		if in.Handle.Key.Part == "" {
			mains = append(mains, in)
		} else {
			hooks = append(hooks, in)
		}
	}
	return mains, hooks
}

// adoptHooks reconciles the allocation's hooks with the instances listed by the driver. The main instance must be
// adopted first.
func (a *State) adoptHooks(found []driver.Instance, p *Policy, now time.Time) {
	byHook := map[Ref][]driver.Instance{}
	for _, in := range found {
		ref := RefOf(in.Handle.Key)
		byHook[ref] = append(byHook[ref], in)
	}
	a.Hooks = slices.Clone(a.Hooks)
	for i := range a.Hooks {
		h := &a.Hooks[i]
		h.adopt(h.ID, byHook[h.Ref()], p.Hook(h.Part), now)
		delete(byHook, h.Ref())
	}
	for ref, instances := range byHook {
		first := &instances[0]
		h := State{
			ID: ref.ID, Stage: StageUnknown, StartedVersion: first.Version, Status: model.AllocationStatus{ID: ref.ID},
			Assigned: Assigned{Job: first.Job, Task: first.Task, Version: first.Version, Part: ref.Part, Of: ref.Of,
				Kind: p.HookKind(ref.Part)},
		}
		h.adopt(ref.ID, instances, p.Hook(ref.Part), now)
		a.Hooks = append(a.Hooks, h)
	}
	slices.SortFunc(a.Hooks, func(x, y State) int {
		return cmp.Or(cmp.Compare(x.Of, y.Of), cmp.Compare(x.Part, y.Part))
	})
}
