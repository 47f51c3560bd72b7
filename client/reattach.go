package client

import (
	"cmp"
	"slices"
	"time"

	"cube/api"
	"cube/client/driver"
)

// After an agent restart, the client recovers its allocations from the drivers, which list the existing instances.
// state.db only adds data that is not in the container labels: counters, and statuses that the servers have not
// acknowledged yet. The client can therefore recover even if state.db is lost or outdated.

// restore loads the allocations from state.db. It must be called before runner.run. An instance is not considered
// running until its driver has listed it.
func (r *runner) restore(s *savedState, decode func([]byte) (*api.Job, error)) {
	for key, body := range s.Specs {
		job, err := decode(body)
		r.specs[key] = &spec{job: job, err: err, saved: true}
	}
	for i := range s.Allocations {
		a := &s.Allocations[i]
		a.markUnknown()
		r.allocs[a.ID] = a
		if a.Status.Seq > a.Acked {
			r.out.put(a.Status, time.Now())
		}
	}
}

// markUnknown moves the allocation and its hooks to stageUnknown, skipping any that are terminal.
func (a *allocation) markUnknown() {
	if a.Stage != stageTerminal && a.Stage != stageCleanup {
		a.Stage = stageUnknown
	}
	for i := range a.Hooks {
		a.Hooks[i].markUnknown()
	}
}

// awaitsDriver reports whether the allocation or any of its hooks is still waiting for the driver's instance list.
func (a *allocation) awaitsDriver() bool {
	return a.Stage == stageUnknown ||
		slices.ContainsFunc(a.Hooks, func(h allocation) bool { return h.Stage == stageUnknown })
}

// adoptListed adopts the instances that a driver has listed.
func (r *runner) adoptListed(d *managedDriver, found []driver.Instance) {
	d.listed = true
	byAllocation := map[api.ID][]driver.Instance{}
	for _, in := range found {
		id := in.Handle.Key.Allocation
		byAllocation[id] = append(byAllocation[id], in)
	}
	for id, instances := range byAllocation {
		if a := r.allocs[id]; a == nil || a.Driver == "" || a.Driver == d.Name() {
			r.adopt(id, d, instances)
		}
	}
	for id, a := range r.allocs {
		if a.Driver == d.Name() && byAllocation[id] == nil {
			r.adopt(id, d, nil)
		}
	}
	if len(found) > 0 {
		r.log.Info("found instances", "driver", d.Name(), "instances", len(found))
	}
	if r.allDriversListed() {
		r.allListed()
	}
	if r.registered {
		// Register again, because the last registration didn't include these instances.
		r.c.link.resync()
	}
}

// adopt reconciles a single allocation with the instances listed by its driver. If the allocation is unknown to the
// client, it is created.
func (r *runner) adopt(id api.ID, d *managedDriver, found []driver.Instance) {
	a := r.allocs[id]
	if a == nil {
		a = &allocation{}
		r.allocs[id] = a
	}
	seq := a.Status.Seq
	a.reattach(d.Name(), found, r.policy, time.Now())
	r.changed(a, seq)
}

// allListed is called once every driver has listed its instances. Any instance that was not listed is considered gone.
// allListed also removes directories left behind by deleted allocations.
func (r *runner) allListed() {
	keep := map[string]bool{}
	for id, a := range r.allocs {
		if a.awaitsDriver() {
			seq := a.Status.Seq
			a.reattach(a.Driver, nil, r.policy, time.Now())
			r.changed(a, seq)
		}
		keep[r.text.Format(id)] = true
	}
	dir := r.c.dir
	if dir == nil {
		return
	}
	now := time.Now()
	r.ops.Go(func() {
		if ids := r.c.files.Allocations(); len(ids) > 0 {
			r.post(func() { r.adoptFiles(ids) })
		}
		if err := dir.forgetPreviousIdentities(); err != nil {
			r.log.Warn("failed to delete the list of previous node IDs", "error", err)
		}
		n, err := dir.sweep(keep, now)
		if err != nil {
			r.log.Warn("failed to remove some old allocation directories", "error", err)
		}
		if n > 0 {
			r.log.Info("removed old allocation directories", "directories", n)
		}
	})
}

func (r *runner) allDriversListed() bool {
	for _, d := range r.drivers {
		if !d.listed {
			return false
		}
	}
	return true
}

// driverListed reports whether every driver that could be running the allocation has listed its instances.
func (r *runner) driverListed(a *allocation) bool {
	if a.Driver == "" {
		return r.allDriversListed()
	}
	d := r.drivers[a.Driver]
	return d == nil || d.listed
}

// reattach reconciles the allocation and its hooks with the instances that the named driver has listed. A zero
// allocation is rebuilt from the instances' labels, in which case found must not be empty. The job is only known after
// that, so the policy is passed as a function.
func (a *allocation) reattach(
	driverName string, found []driver.Instance, policyOf func(*allocation) *policy, now time.Time,
) {
	mains, hooks := splitHooks(found)
	if a.ID != 0 {
		*a = adopt(a, a.ID, mains, policyOf(a), now)
	} else {
		last := found[len(found)-1]
		*a = adopt(nil, last.Handle.Key.Allocation, mains, nil, now)
		if len(mains) == 0 { // only hooks were found
			a.Job = last.Job
			a.Task = last.Task
			a.Version = last.Version
			a.Status.Restarts = last.Handle.Key.Of
		}
	}
	a.Driver = driverName
	a.adoptHooks(hooks, policyOf(a), now)
}

// adopt returns a copy of the allocation, reconciled with the instances listed by its driver. The first argument is nil
// if the allocation is not in state.db. The latest instance is adopted if its labels match. All others will be removed.
func adopt(known *allocation, id api.ID, found []driver.Instance, p *policy, now time.Time) allocation {
	a := allocation{ID: id, Stage: stageUnknown, Status: api.AllocationStatus{ID: id}}
	if known != nil {
		a = *known
	}
	var latest *driver.Instance
	for i := range found {
		in := &found[i]
		if (known == nil || a.matches(in)) && (latest == nil || in.Handle.Key.Restarts > latest.Handle.Key.Restarts) {
			latest = in
		}
	}
	a.Instance = driver.Handle{}
	for i := range found {
		if in := &found[i]; in != latest && !slices.Contains(a.Old, in.Handle) {
			a.Old = append(slices.Clip(a.Old), in.Handle)
		}
	}
	if a.Stage != stageUnknown {
		return a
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
	return a
}

// matches reports whether an instance belongs to the current run or a later one. A later run exists if the agent
// crashed before it saved its state.
func (a *allocation) matches(in *driver.Instance) bool {
	if a.Stage != stageUnknown || in.Handle.Key.Restarts < a.Status.Restarts {
		return false
	}
	return in.Job == a.Job && in.Task == a.Task && (in.Version == a.StartedVersion || in.Version == a.Version)
}

// adoptInstance makes an existing instance the current one.
func (a *allocation) adoptInstance(in *driver.Instance, p *policy, now time.Time) {
	if a.Job == "" {
		a.Job = in.Job
		a.Task = in.Task
		a.Version = in.Version
	}
	a.Instance, a.StartedVersion = in.Handle, in.Version
	a.Stage, a.Replacing = stageRunning, false
	a.setStatus(func(s *api.AllocationStatus) {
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
	x := driver.Exit{Code: -1, Message: api.NewReason(api.ReasonExitUnseen), FinishedAt: now}
	if in.Exit != nil {
		x = *in.Exit
		if x.FinishedAt.IsZero() {
			x.FinishedAt = now
		}
	}
	a.afterExit(x, p, now)
}

// adoptMissing updates an allocation that has no instance.
func (a *allocation) adoptMissing(p *policy, now time.Time) {
	if a.Status.Phase != api.PhaseRunning {
		a.Stage = stagePending
		return
	}
	x := driver.Exit{Code: -1, Message: api.NewReason(api.ReasonInstanceGone), FinishedAt: now}
	if a.Exit != nil {
		x = *a.Exit
	}
	a.afterExit(x, p, now)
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
func (a *allocation) adoptHooks(found []driver.Instance, p *policy, now time.Time) {
	byHook := map[instanceRef][]driver.Instance{}
	for _, in := range found {
		ref := refOf(in.Handle.Key)
		byHook[ref] = append(byHook[ref], in)
	}
	a.Hooks = slices.Clone(a.Hooks)
	for i := range a.Hooks {
		h := &a.Hooks[i]
		*h = adopt(h, h.ID, byHook[h.ref()], p.hook(h.Part), now)
		delete(byHook, h.ref())
	}
	for ref, instances := range byHook {
		first := &instances[0]
		h := allocation{
			ID: ref.ID, Stage: stageUnknown, StartedVersion: first.Version, Status: api.AllocationStatus{ID: ref.ID},
			assigned: assigned{Job: first.Job, Task: first.Task, Version: first.Version, Part: ref.Part, Of: ref.Of,
				Kind: p.hookKind(ref.Part)},
		}
		a.Hooks = append(a.Hooks, adopt(&h, ref.ID, instances, p.hook(ref.Part), now))
	}
	slices.SortFunc(a.Hooks, func(x, y allocation) int {
		return cmp.Or(cmp.Compare(x.Of, y.Of), cmp.Compare(x.Part, y.Part))
	})
}

// mayStart reports whether the client may start an instance of the allocation. The node must have registered since the
// agent started; otherwise, the allocation could be obsolete. The driver must also have listed its instances;
// otherwise, the instance could already be running.
func (r *runner) mayStart(a *allocation) bool {
	if !r.registered || r.closing || r.spec(a) == nil {
		return false
	}
	d := r.drivers[a.Driver]
	return d == nil || d.listed
}
