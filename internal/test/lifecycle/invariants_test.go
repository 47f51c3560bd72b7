package lifecycle

import (
	"slices"
	"time"

	"cube/agent/server/machines/nodes"
	"cube/agent/server/workloads/deployments"
	"cube/api"
	"cube/api/reason"
	"cube/api/wording"
	"cube/fsm"
	"cube/internal/model"
	"cube/scheduler"
	"cube/scheduler/rollout"
)

// checkStopReasons checks that an entry only stops instances for a reason, which is recorded in the allocation and in
// an event.
func (w *world) checkStopReasons(before, after *fsm.Snapshot) {
	told := func(id api.ID, types ...model.EventType) bool {
		return slices.ContainsFunc(w.events,
			func(e model.Event) bool { return e.Allocation == id && slices.Contains(types, e.Type) })
	}
	for row := range after.Rows() {
		was, known := before.Row(row.ID)
		if known && was.ModifyIndex == row.ModifyIndex {
			continue
		}
		message, stop := after.AllocationReasons(row.ID)
		name := api.InstanceName(row.Job, row.Task, row.Slot)
		switch {
		case row.Desired == api.DesiredStop && was.Desired == api.DesiredRun &&
			(stop == "" || !told(row.ID, model.EventStopping)):
			w.fatalf("%s #%d is being stopped without a recorded reason (%q)", name, row.ID, stop)
		case row.Phase == api.PhaseLost && was.Live() && row.Desired == api.DesiredRun &&
			after.JobVersion(row.Job, row.Version).Task(row.Task).Disconnect.Tolerated():
			w.fatalf("%s #%d is lost, but should be kept for a while", name, row.ID)
		case row.Phase == api.PhaseLost && was.Live() && (message == "" || !told(row.ID, model.EventLost)):
			w.fatalf("%s #%d is lost without a recorded reason (%q)", name, row.ID, message)
		case !row.Live() && was.Live() &&
			!told(row.ID, model.EventCompleted, model.EventTerminated, model.EventFailed, model.EventLost):
			w.fatalf("%s #%d ended without an event", name, row.ID)
		}
	}
	for row := range before.Rows() {
		if _, there := after.Row(row.ID); !there && row.Live() {
			w.fatalf("running allocation #%d was deleted", row.ID)
		}
	}
}

// checkPlan checks a plan against the state it was based on.
func (w *world) checkPlan(s *fsm.Snapshot, p *model.Plan) {
	for i := range p.Jobs {
		j := &p.Jobs[i]
		if j.Status == api.EvalFailed {
			w.fatalf("the scheduler failed: %s", wording.Reason(j.Message))
		}
		w.notePlan(s, j)
		job := s.Job(j.Job)
		if job == nil || job.Stopped {
			continue
		}
		if job.Launches() && len(j.Placements) > 0 {
			w.fatalf("%s only launches other jobs, but was placed itself", job.Name)
		}
		for i := range j.Placements {
			w.checkClaims(s, job, &j.Placements[i])
		}
		for _, t := range job.Tasks {
			w.checkStops(s, job, t, j)
			w.checkPlacements(s, job, t, j)
		}
		w.checkPreemptions(s, job, j)
	}
}

func (w *world) notePlan(s *fsm.Snapshot, j *model.JobPlan) {
	w.note("plan for %s: %s %s", j.Job, j.Status, wording.Reason(j.Message))
	for _, a := range j.Placements {
		w.note("    place %s[%d] v%d on %s beside=%v replaces #%d", a.Task, a.Slot, a.Version,
			a.Node, a.Beside, a.Replaces)
	}
	for _, stop := range j.Stops {
		row, _ := s.Row(stop.Allocation)
		w.note("    stop %s[%d] #%d v%d %s: %s", row.Task, row.Slot, row.ID, row.Version, row.Health,
			wording.Reason(stop.Reason))
	}
	for _, x := range j.Preemptions {
		w.note("    preempt #%d of %s: %s", x.Allocation, x.Job, wording.Reason(x.Reason))
	}
}

// slotState describes the instances of a slot.
type slotState struct {
	live, wanted, healthy int
	outdated              bool // an instance that should run has an old version
	away                  bool // an instance that should run is disconnected
	newest                model.AllocationRow
}

// slots describes all slots of a task after the stops of a plan, which may be nil.
func slots(s *fsm.Snapshot, job *api.Job, task string, p *model.JobPlan) map[uint32]*slotState {
	out := map[uint32]*slotState{}
	for row := range s.JobAllRows(job.Name) {
		if row.Task != task {
			continue
		}
		b := out[row.Slot]
		if b == nil {
			b = &slotState{}
			out[row.Slot] = b
		}
		b.newest = row
		stopped := p != nil &&
			slices.ContainsFunc(p.Stops, func(stop model.Stop) bool { return stop.Allocation == row.ID })
		if row.Live() && !(stopped && s.Node(row.Node).Status == api.NodeDown) { // otherwise it is lost
			b.live++
		}
		if row.Wanted() && !stopped {
			b.wanted++
			b.outdated = b.outdated || row.Version != job.Version
			b.away = b.away || row.Disconnected
			if row.Health == api.HealthHealthy {
				b.healthy++
			}
		}
	}
	return out
}

// checkStops checks the stops of a plan. An update may interrupt at most max_parallel slots. With start_first, an
// update or a drain must not stop a healthy instance before its replacement is healthy.
func (w *world) checkStops(s *fsm.Snapshot, job *api.Job, t *api.Task, p *model.JobPlan) {
	after := slots(s, job, t.Name, p)
	updates, moves := false, false
	for _, stop := range p.Stops {
		row, _ := s.Row(stop.Allocation)
		if row.Task != t.Name || row.Health != api.HealthHealthy || row.Disconnected {
			continue // stopping a disconnected or unhealthy instance costs nothing
		}
		switch {
		case reason.Has(stop.Reason, reason.OriginalKept, reason.ReplacementKept):
			w.checkReconnect(s, t, &row, after[row.Slot])
		case reason.Has(stop.Reason, reason.ReplacementHealthy, reason.Rebalanced):
			if after[row.Slot].healthy == 0 {
				w.fatalf("%s[%d] has no healthy instance left", t.Name, row.Slot)
			}
		case reason.Has(stop.Reason, reason.Replaced, reason.RestartRequested):
			// A slot that switches to stop-first was checked against the limit when its successor started.
			updates = updates || !reason.Has(stop.Reason, reason.OrderRoomNeeded)
			noRoom := reason.Has(stop.Reason, reason.OrderNoRoom, reason.OrderNoQuota,
				reason.OrderRoomNeeded)
			if t.StopsFirst(job.Type) == "" && !(noRoom && t.Update.Order == api.OrderAuto) {
				w.fatalf("%s[%d] is being stopped before its replacement exists", t.Name, row.Slot)
			}
		case reason.Has(stop.Reason, reason.NodeDrained) && s.Node(row.Node).Drain.Stage == api.DrainMoving:
			// A deployment may have started another instance.
			moves = moves || (t.Migrate.Order == api.OrderStopFirst && after[row.Slot].healthy == 0)
			if t.Migrate.Order == api.OrderStartFirst && after[row.Slot].healthy == 0 {
				w.fatalf("%s[%d] is being drained before its replacement is healthy", t.Name, row.Slot)
			}
		}
	}
	between, without := 0, 0
	for slot, b := range after {
		if int64(slot) >= int64(job.Slots(t)) {
			continue
		}
		if b.healthy == 0 && !(b.wanted > 0 && b.outdated) && !(job.Type.EveryNode() && (b.live == 0 || b.away)) &&
			!(job.Type.Completes() && b.live == 0) {
			between++
		}
		if b.healthy == 0 {
			without++
		}
	}
	allowed := t.Update.MaxParallel
	if moves { // a drain in the same plan may interrupt as many slots as migrate allows
		allowed = max(allowed, t.Migrate.MaxParallel)
	}
	if updates && between > allowed {
		w.fatalf("%d slots of %s are interrupted, but the update allows %d", between, t.Name, allowed)
	}
	if moves && without > t.Migrate.MaxParallel {
		w.fatalf("%d slots of %s have no healthy instance, but migrate allows %d", without,
			t.Name, t.Migrate.MaxParallel)
	}
}

// checkReconnect checks which instance is stopped after a reconnect. Another healthy instance must remain, and it must
// be the one that the task prefers.
func (w *world) checkReconnect(s *fsm.Snapshot, t *api.Task, gone *model.AllocationRow, left *slotState) {
	original := gone.Replaces == 0
	if row, ok := s.Row(gone.Replaces); !ok || !row.Live() {
		original = true
	}
	stays, _ := s.Successor(gone.ID)
	if !original {
		stays, _ = s.Row(gone.Replaces)
	}
	leaves := func(row *model.AllocationRow) bool { return s.Node(row.Node).Drain.Active() }
	switch {
	case left.healthy == 0 || stays.Health != api.HealthHealthy || stays.Disconnected:
		w.fatalf("%s[%d] #%d is being stopped, but no healthy instance remains", gone.Task, gone.Slot, gone.ID)
	case !leaves(&stays) && !leaves(gone) && t.Disconnect.Reconcile == api.ReconcileOriginal && original,
		!leaves(&stays) && !leaves(gone) && t.Disconnect.Reconcile == api.ReconcileReplacement && !original:
		w.fatalf("%s[%d] #%d is being stopped, although reconcile is %s", gone.Task, gone.Slot, gone.ID,
			t.Disconnect.Reconcile)
	}
}

// checkPlacements checks a plan's placements. The node must be ready, the dependencies must be met, any delay after a
// failure must have passed, and no slot may get a third instance.
func (w *world) checkPlacements(s *fsm.Snapshot, job *api.Job, t *api.Task, p *model.JobPlan) {
	now := slots(s, job, t.Name, nil)
	for _, a := range p.Placements {
		if a.Task != t.Name {
			continue
		}
		if n := s.Node(a.Node); !n.Ready() {
			w.fatalf("%s[%d] was placed on %s, which is %s", t.Name, a.Slot, a.Node, n.Status)
		}
		b := now[a.Slot]
		if b == nil {
			b = &slotState{}
		}
		if b.live > 1 {
			w.fatalf("%s[%d] gets a third instance", t.Name, a.Slot)
		}
		before := b.newest
		if a.Beside { // other replacements may have been tried since
			before, _ = s.Row(a.Replaces)
		}
		last, placed := s.JobVersion(job.Name, before.Version), s.JobVersion(job.Name, a.Version)
		same := before.ID != 0 && last != nil && last.Task(t.Name) != nil && api.SameInstance(last.Task(t.Name), t)
		if a.Version == job.Version && !same {
			for _, d := range t.DependsOn {
				if met := w.dependencyMet(s, job, job.Task(d.Task), d.Condition); !met {
					w.fatalf("%s[%d] was placed before %s is %s", t.Name, a.Slot, d.Task, d.Condition)
				}
			}
		}
		e := s.Evaluation(p.Evaluation)
		if row := b.newest; slices.Contains(e.Stop, row.ID) {
			continue // a user wants a new instance now
		} else if row.Phase == api.PhaseFailed && row.Desired == api.DesiredRun && !row.Failure.External() &&
			row.Version == a.Version && a.Version == job.Version && !a.Beside {
			_, due, ok := model.NextReschedule(placed.Task(t.Name).Rescheduling(job.Type), s.RescheduleHistory(row.ID))
			if !ok || due > w.at.UnixNano() {
				w.fatalf("%s[%d] was placed again, although it should not be (%v), or not before %s", t.Name, a.Slot,
					ok,
					time.Unix(0, due).UTC())
			}
		}
	}
}

// dependencyMet reports whether all instances of a task meet the condition of a dependency.
func (w *world) dependencyMet(s *fsm.Snapshot, job *api.Job, t *api.Task, condition string) bool {
	all := slots(s, job, t.Name, nil)
	for slot := range uint32(t.Count) {
		b := all[slot]
		met := b != nil &&
			((b.live > 0 && condition != api.DependComplete) ||
				(job.Type.Completes() && s.Completed(job.Name, t.Name, job.Version, slot))) &&
			(condition != api.DependHealthy || b.healthy > 0 || job.Type.Completes())
		if !met {
			return false
		}
	}
	return true
}

func (w *world) checkPreemptions(s *fsm.Snapshot, job *api.Job, p *model.JobPlan) {
	for _, x := range p.Preemptions {
		row, _ := s.Row(x.Allocation)
		if other := s.Job(x.Job); other.Priority > job.Priority-10 ||
			!slices.Contains(w.preempt, job.Type) || row.Job != x.Job {
			w.fatalf("%s preempts %s", job.Name, x.Job)
		}
	}
}

// checkIdle checks that an idle leader has not missed any work: re-evaluating every job must be a no-op.
func (w *world) checkIdle() {
	s := w.m.Snapshot()
	for job := range s.Jobs() {
		plan := scheduler.Schedule(s,
			[]*api.Evaluation{{ID: ^api.ID(0), Job: job.Name, Type: job.Type, Priority: job.Priority}},
			w.options())
		open := s.Open(job.Name)
		if !plan.Empty() &&
			!(open != nil && (open.Status == api.EvalPending || inTransition(s, job.Name))) && !w.gaveUp(s, job) {
			w.fatalf("job %s should change, but nothing is scheduled: %+v, evaluation %+v",
				job.Name, plan.Jobs[0], open)
		}
	}
	s.Deployments().Active(func(d *model.Deployment) bool {
		v := rollout.Assess(d, s.Job(d.Job), deployments.Rows(s, d.Job), w.at, rollout.Waits{Ahead: s.ProgressAhead})
		if v.Step == "" && v.Next.IsZero() {
			w.fatalf("an active deployment has no deadline: %+v", d)
		}
		if v.Step != "" && v.Step != model.StepProgress {
			w.fatalf("the deployment of %s should change, but nothing is scheduled: %+v", d.Job, v)
		}
		return true
	})
	for row := range s.Rows() {
		open := s.Open(row.Job)
		if open != nil && open.Status == api.EvalPending {
			continue // evaluated again in a second
		}
		if a, _ := s.Allocation(row.ID); a.Disconnected != nil && !a.Disconnected.LostAt.After(w.at) &&
			s.Node(row.Node).Status == api.NodeDown {
			w.fatalf("%s #%d should be lost by now: %+v", a.Name, row.ID, *a.Disconnected)
		}
	}
	if due, _ := nodes.DueDrains(s, w.at); len(due) > 0 {
		w.fatalf("drains of %v are due", due)
	}
	if due, _ := s.RebalanceDue(w.at.UnixNano()); due {
		w.fatalf("a rebalance is due: %+v", s.Rebalancing())
	}
	w.checkNoMissedLaunch(s)
}

// gaveUp reports whether a dependency of the job has timed out. The task is then only placed after another evaluation.
func (w *world) gaveUp(s *fsm.Snapshot, job *api.Job) bool {
	for _, t := range job.Tasks {
		for _, d := range t.DependsOn {
			if at := model.DependencyDeadline(d, job, s.Deployment(job.Name)); !at.IsZero() && !at.After(w.at) {
				return true
			}
		}
	}
	return false
}

// inTransition reports whether the job has a starting instance or any job has a stopping one. Either leads to another
// evaluation.
func inTransition(s *fsm.Snapshot, job string) (yes bool) {
	for row := range s.Rows() {
		yes = yes ||
			(row.Live() && ((row.Phase < api.PhaseRunning && row.Job == job) || row.Desired == api.DesiredStop))
	}
	return yes
}

// checkNotStuck checks that nothing is stuck some time after the last fault.
func (w *world) checkNotStuck() {
	s := w.m.Snapshot()
	w.checkLaunchCleanup(s)
	if r := s.Rebalancing(); r != nil {
		w.fatalf("the rebalance is stuck: %+v", r)
	}
	for n := range s.Nodes() {
		if n.Status != api.NodeReady || n.Drain.Active() {
			w.fatalf("node %s is stuck: %s, drain %+v", n.ID, n.Status, n.Drain)
		}
		w.compare(s, w.machines[slices.IndexFunc(w.machines, func(m *machine) bool { return m.id == n.ID })])
	}
	for job := range s.Jobs() {
		if d := s.Deployment(job.Name); d != nil && d.Status.Active() {
			w.fatalf("the deployment of %s is stuck: %+v", job.Name, d)
		}
		open := s.Open(job.Name)
		// A no-op evaluation is retried after a second.
		if open != nil && open.Status == api.EvalPending && w.at.Sub(open.ModifiedAt) > time.Minute {
			w.fatalf("the evaluation of %s is still pending: %+v", job.Name, open)
		}
		for _, t := range job.Tasks {
			all := slots(s, job, t.Name, nil)
			for slot, b := range all {
				if _, stop := s.AllocationReasons(b.newest.ID); reason.Has(stop, reason.Preempted) {
					continue // a crashing job with a higher priority keeps preempting it
				}
				if b.live > 1 || b.live != b.wanted ||
					(b.live > 0 && (job.Stopped || int64(slot) >= int64(job.Slots(t)))) {
					w.fatalf("%s/%s[%d] has %d instances, %d of which should run", job.Name, t.Name,
						slot, b.live, b.wanted)
				}
			}
			if job.Type.EveryNode() || job.Stopped || job.Launches() {
				continue
			}
			for slot := range uint32(t.Count) {
				b := all[slot]
				if open != nil || (b != nil && b.live == 1) {
					continue
				}
				failed := b != nil && b.newest.Phase == api.PhaseFailed
				if failed || gaveUp(s, job.Name, t.Name) {
					continue
				}
				completed := job.Type.Completes() && s.Completed(job.Name, t.Name, job.Version, slot)
				if !completed && !w.gaveUp(s, job) {
					w.fatalf("%s/%s[%d] has no instance, and no evaluation is open: %+v", job.Name, t.Name, slot, b)
				}
			}
		}
	}
}

// gaveUp reports whether a task waits for a dependency that failed permanently.
func gaveUp(s *fsm.Snapshot, job, task string) bool {
	latest := s.JobEvaluations(job)[0]
	return slices.ContainsFunc(latest.Explanations, func(x api.Explanation) bool { return x.Task == task && x.GaveUp })
}

// compare compares the instances on a machine with the state.
func (w *world) compare(s *fsm.Snapshot, m *machine) {
	for row := range s.NodeRows(m.id) {
		i := m.instances[row.ID]
		if i == nil && row.Phase == api.PhasePending {
			continue // not started yet
		}
		if i == nil || i.status.Phase != row.Phase || i.status.Restarts != row.Restarts ||
			model.HealthOf(i.status.Phase, i.status.Health) != row.Health {
			w.fatalf("%s/%s[%d] #%d is %s and %s according to the state, but on %s it is %+v",
				row.Job, row.Task, row.Slot,
				row.ID, row.Phase, row.Health, m.id, i)
		}
	}
	for _, id := range m.live() {
		if row, ok := s.Row(id); !ok || !row.Live() {
			w.fatalf("#%d is running on %s, but not in the state", id, m.id)
		}
	}
}

// waitsToWrite reports whether a job waits for a volume that a service is using.
func waitsToWrite(s *fsm.Snapshot, job string) bool {
	open := s.Open(job)
	return open != nil && open.Status == api.EvalBlocked &&
		slices.ContainsFunc(open.Explanations, func(x api.Explanation) bool {
			return slices.ContainsFunc(x.Filters, func(f api.FilterCount) bool {
				return f.Kind == api.FilterVolume || f.Kind == api.FilterFreeVolume || f.Kind == api.FilterVolumeData
			})
		})
}

// checkConverged checks that all jobs have reached their desired state. Services have one healthy instance of the
// current version per slot or node, and batch jobs have completed.
func (w *world) checkConverged() {
	s := w.m.Snapshot()
	for job := range s.Jobs() {
		if job.Launches() || job.Parent != "" {
			if job.Parent != "" && !finished(s, job.Name) && !waitsToWrite(s, job.Name) {
				w.fatalf("%s does not finish: %+v", job.Name, s.Summary(job.Name))
			}
			continue
		}
		if d := s.Deployment(job.Name); job.Type == api.JobService && d.Status != api.DeploymentSuccessful {
			w.fatalf("a working version of %s was not deployed: %+v", job.Name, d)
		}
		for _, t := range job.Tasks {
			all, n := slots(s, job, t.Name, nil), 0
			for slot, b := range all {
				switch {
				case job.Type.Completes():
					if s.Completed(job.Name, t.Name, job.Version, slot) {
						n++
					}
				case b.live > 0 && (b.healthy != 1 || b.outdated):
					w.fatalf("%s/%s[%d] ended up as %+v", job.Name, t.Name, slot, *b)
				case b.live > 0:
					n++
				}
			}
			want := t.Count
			if job.Type.EveryNode() {
				want = machines
			}
			if n != want {
				w.fatalf("%s/%s has %d of %d instances: %+v", job.Name, t.Name, n, want, s.Open(job.Name))
			}
		}
	}
}
