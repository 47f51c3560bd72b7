package jobs

import (
	"cmp"
	"slices"
	"time"

	"cube/agent/server/workloads/deployments"
	"cube/api"
	"cube/api/reason"
	"cube/api/wording"
	"cube/fsm"
	"cube/internal/model"
	"cube/scheduler"
)

const (
	// normalWait is how long an instance can be waiting or starting before that counts as a problem.
	normalWait = time.Minute
	// failedBatchMemory is how long a failed batch job counts as a problem, unless a later scheduled run can end it.
	failedBatchMemory = 24 * time.Hour
	// maxDiagnoses limits how many jobs get a full diagnosis, which checks every node. The remaining jobs use the
	// reason recorded by the scheduler, which names only the first filter that rejected the closest matching node.
	maxDiagnoses = 2 * api.MaxProblems
	// minRemembered is the minimum job size for which a "no problems" result is worth caching.
	minRemembered = 64
)

// Problems returns the problems of all jobs, highest priority first. To skip the jobs that were fine and haven't
// changed, pass the fine result of one call as wasFine to the next.
func Problems(s *fsm.Snapshot, o scheduler.Options, now time.Time,
	wasFine map[string]uint64) (found []api.Problem, fine map[string]uint64) {
	in := &inspector{Snapshot: s, options: o, now: now, wasFine: wasFine, fine: map[string]uint64{}}
	return in.problems(), in.fine
}

// inspector finds the problems of jobs in one snapshot.
type inspector struct {
	*fsm.Snapshot
	options   scheduler.Options
	now       time.Time
	diagnoses int
	// For each job without instance problems, these maps record the index of its last change so that unchanged jobs
	// aren't rescanned. wasFine holds the results of the previous inspection.
	wasFine, fine map[string]uint64
}

func (in *inspector) problems() (found []api.Problem) {
	index := map[string]int{} // by ID
	for j := range in.Jobs() {
		summary := in.Summary(j.Name)
		for _, p := range slices.Concat(in.taskProblems(j, &summary), workProblems(in.Snapshot, j, &summary, in.now)) {
			// A broken periodic job launches many runs that fail in the same way. Their names sort by time, so a later
			// problem replaces an earlier one. But a warning doesn't replace an error.
			if at, seen := index[p.ID]; !seen || p.ID == "" {
				index[p.ID] = len(found)
				found = append(found, p)
			} else if p.Severity == api.SeverityError || found[at].Severity != api.SeverityError {
				found[at] = p
			}
		}
	}
	slices.SortStableFunc(found, func(a, b api.Problem) int {
		return in.Job(b.Name).Priority - in.Job(a.Name).Priority
	})
	return found
}

// taskProblems returns the worst problem of each task, and that of the deployment. Errors come first.
func (in *inspector) taskProblems(j *api.Job, summary *api.JobSummary) (found []api.Problem) {
	if j.Stopped || j.Launches() {
		return nil
	}
	if j.OneOff != nil { // If a release step fails, the problem is its parent's deployment.
		return nil
	}
	if summary.Status == api.JobComplete {
		return nil
	}
	if summary.Status == api.JobFailed && in.laterRunCompleted(j) {
		return nil
	}
	add := func(task string, p api.Problem) {
		p.Job = cmp.Or(j.Parent, j.Name)
		p.Task = task
		p.ID = "task/" + p.Job + "/" + task
		found = append(found, in.withDispatchHint(in.withRevertHint(p, summary), j, summary))
	}
	instances := in.scanInstances(j, summary)
	var waiting []*api.Explanation
	for _, t := range j.Tasks {
		unplaced := in.unplaced(j, t.Name)
		if p, ok := in.instanceProblem(j, t, instances[t.Name], unplaced); ok {
			add(t.Name, wording.DuringUpdate(p, summary))
		} else if unplaced != nil {
			waiting = append(waiting, unplaced)
		}
	}
	if in.deploymentNeedsUser(j, summary) {
		add("", wording.DeploymentProblem(in.Deployment(j.Name)))
		// They wait for the deployment, unless the lack of any node is why it has failed.
		hasNodes := func(e *api.Explanation) bool { return !reason.Has(e.Note, reason.NoNodes) }
		waiting = slices.DeleteFunc(waiting, hasNodes)
	}
	for _, e := range waiting {
		add(e.Task, wording.DuringUpdate(wording.NotPlacedProblem(j, e, nil), summary))
	}
	if len(found) == 0 && summary.Status == api.JobFailed && in.isOnSchedule(j) {
		add(j.Tasks[0].Name, wording.IncompleteRunProblem(j))
	}
	if len(found) == 0 && summary.Counts.Queued > 0 && in.awaitsScheduler(j) {
		add("", wording.UnexplainedProblem(j, summary.Counts.Queued))
	}
	slices.SortStableFunc(found, func(a, b api.Problem) int { return cmp.Compare(a.Severity, b.Severity) })
	return found
}

// instanceProblem leaves out instances that only wait for their turn. s and unplaced may be nil.
func (in *inspector) instanceProblem(j *api.Job, t *api.Task, s *troubledInstances,
	unplaced *api.Explanation) (_ api.Problem, ok bool) {
	var found []api.Problem
	if s != nil && s.failing.Count > 0 {
		found = append(found, wording.FailureProblem(&s.failing, t))
	}
	if p, ok := in.cutShortProblem(j, t); ok {
		found = append(found, p)
	}
	if unplaced != nil && unplaced.NoNodeFits() {
		nearest := in.nearestNode(j, unplaced)
		p := wording.NotPlacedProblem(j, unplaced, nearest)
		if nearest != nil && len(nearest.Failures) == 1 && nearest.Failures[0].Kind == api.FilterReady {
			p.NodeID = nearest.ID
		}
		found = append(found, p)
	}
	if s != nil {
		switch {
		case s.unhealthy.Count > 0:
			found = append(found, wording.UnhealthyProblem(&s.unhealthy, t))
		case s.slow.Count > 0:
			found = append(found, wording.SlowStartProblem(&s.slow))
		case s.unreachable.Count > 0:
			found = append(found, wording.UnreachableProblem(&s.unreachable))
		}
	}
	if len(found) == 0 {
		return api.Problem{}, false
	}
	return slices.MinFunc(found, func(a, b api.Problem) int { return cmp.Compare(a.Severity, b.Severity) }), true
}

// awaitsScheduler reports whether the job's latest evaluation has failed, or has been pending for a long time.
func (in *inspector) awaitsScheduler(j *api.Job) bool {
	all := in.JobEvaluations(j.Name)
	if len(all) == 0 {
		return false
	}
	e := slices.MaxFunc(all, func(a, b *api.Evaluation) int { return a.At.Compare(b.At) })
	overdue := e.Status == api.EvalPending && in.now.Sub(e.At) >= normalWait
	return e.Status == api.EvalFailed || overdue
}

// withRevertHint suggests a revert if an update has gone wrong, and there is a version to go back to.
func (in *inspector) withRevertHint(p api.Problem, s *api.JobSummary) api.Problem {
	if s.Status != api.JobUpdateFailed && s.Status != api.JobUpdateStuck {
		return p
	}
	// If the job is already on its way back, an even older version would be no remedy.
	if target := in.StableVersion(s.Name); target != nil && in.Job(s.Name).CanRevertTo(target) {
		return wording.WithRevertHint(p, target.Version)
	}
	return p
}

// troubledInstances groups the instances of one task by their kind of problem.
type troubledInstances struct{ failing, unhealthy, slow, unreachable wording.FailingInstances }

// scanInstances returns an entry for each task that has instances that are not ready.
func (in *inspector) scanInstances(j *api.Job, summary *api.JobSummary) (byTask map[string]*troubledInstances) {
	index := in.TableIndex(fsm.WatchKey{Table: fsm.TableJobAllocations, Key: j.Name})
	if in.wasFine[j.Name] == index && summary.Counts.Unknown == 0 {
		in.fine[j.Name] = index
		return nil
	}
	byTask = map[string]*troubledInstances{}
	for row := range in.JobRows(j.Name) {
		if !shouldRun(j, summary, &row) {
			continue
		}
		ready := row.Phase == api.PhaseRunning && (row.Health == api.HealthHealthy || j.Type.Completes())
		notReady := row.Live() && !ready
		sick := notReady || isUnreachable(&row) || in.hasCrashed(j, &row)
		if !sick {
			continue
		}
		if byTask[row.Task] == nil {
			byTask[row.Task] = &troubledInstances{}
		}
		in.classifyInstance(byTask[row.Task], j, &row, summary.Desired)
	}
	if len(byTask) == 0 && summary.Desired >= minRemembered {
		in.fine[j.Name] = index
	}
	return byTask
}

func isUnreachable(row *model.AllocationRow) bool {
	return row.Disconnected || row.Failure == model.FailureEngine
}

// classifyInstance counts an instance in its group, unless it is just starting. The worst one is the group's example.
func (in *inspector) classifyInstance(s *troubledInstances, j *api.Job, row *model.AllocationRow, desired int) {
	status, _ := in.AllocationStatusOf(row.ID)
	startedAt := status.StartedAt * int64(time.Millisecond) // in nanoseconds, like CreatedAt
	since := time.Unix(0, max(row.CreatedAt, startedAt))
	group := &s.slow
	switch {
	case isUnreachable(row):
		group = &s.unreachable
	case in.hasCrashed(j, row):
		group = &s.failing
	case row.Health == api.HealthUnhealthy:
		group = &s.unhealthy
	case in.now.Sub(since) < normalWait:
		return
	}
	group.Count++
	crashesMore := group.Row.CrashedOnce() && !row.CrashedOnce()
	hasEnded := group.Row.Live() && !row.Live()
	isWorse := crashesMore || hasEnded
	if group.Count > 1 && !isWorse {
		return
	}
	if len(j.Tasks) > 1 && !j.Type.EveryNode() {
		desired = j.CountOf(j.Task(row.Task))
	}
	*group = wording.FailingInstances{Count: group.Count, Desired: desired, Row: *row, Status: status,
		Node: in.NodeName(row.Node), Label: wording.TaskLabel(j, row.Task), Batch: j.Type.Completes()}
}

// shouldRun reports whether the instance should be running. Lost instances don't, but their replacements do.
func shouldRun(j *api.Job, summary *api.JobSummary, row *model.AllocationRow) bool {
	t := j.Task(row.Task)
	if t == nil || row.Desired != api.DesiredRun {
		return false
	}
	if int(row.Slot) >= j.Slots(t) {
		return false
	}
	if isUnreachable(row) {
		return row.Live()
	}
	if j.Type == api.JobBatch && row.Version != j.Version {
		return row.Live() // Otherwise, the slot waits for its turn with the new version.
	}
	if row.Live() {
		return true
	}
	reportsFailure := summary.Counts.Failed > 0 || summary.Status == api.JobUpdateFailed
	return row.FailedPermanently() && reportsFailure
}

// hasCrashed is api.Allocation.Crashing, except that a batch job's failure is forgotten after a while.
func (in *inspector) hasCrashed(j *api.Job, row *model.AllocationRow) bool {
	if row.Failure == model.FailureNone && row.Phase != api.PhaseFailed {
		return false // Building an allocation is too slow for a large job that is starting.
	}
	a, _ := in.Allocation(row.ID)
	failedLongAgo := a.Phase == api.PhaseFailed && !a.FinishedAt.IsZero() &&
		in.now.Sub(a.FinishedAt) >= failedBatchMemory
	forgotten := j.Type.Completes() && !in.isOnSchedule(j) && failedLongAgo
	return a.Crashing(in.now) && !forgotten
}

// unplaced returns why the scheduler can't place all of a task's instances. It returns nil if they can be placed or
// haven't been waiting unusually long.
func (in *inspector) unplaced(j *api.Job, task string) *api.Explanation {
	e := in.Open(j.Name)
	if e == nil || e.JobVersion != j.Version {
		return nil
	}
	for i := range e.Explanations {
		x := &e.Explanations[i]
		if x.Task != task {
			continue
		}
		hopeless := x.NoNodeFits() || x.GaveUp || reason.Has(x.Note, reason.NoNodes)
		late := (x.Note != "" || x.Retry != nil) && in.now.Sub(e.At) >= normalWait
		if hopeless || late {
			return x
		}
	}
	return nil
}

// awaitedNode returns a node that would fit if it weren't down, unless another one only lacks room.
func (in *inspector) awaitedNode(d *api.TaskDiagnosis) *api.NodeDiagnosis {
	isOtherThanCapacity := func(f api.FilterFailure) bool { return !f.Kind.Numeric() }
	onlyLacksCapacity := !slices.ContainsFunc(d.Nodes[d.Nearest].Failures, isOtherThanCapacity)
	if onlyLacksCapacity {
		return nil
	}
	for i, n := range d.Nodes {
		if len(n.Failures) == 1 && in.Node(n.ID).Status == api.NodeDown {
			return &d.Nodes[i]
		}
	}
	return nil
}

func (in *inspector) nearestNode(j *api.Job, e *api.Explanation) *api.NodeDiagnosis {
	in.diagnoses++
	if in.diagnoses <= maxDiagnoses && j.Task(e.Task) != nil {
		if d := scheduler.Diagnose(in.Snapshot, j, e.Task, in.options); d.Nearest >= 0 {
			return cmp.Or(in.awaitedNode(&d), &d.Nodes[d.Nearest])
		}
	}
	if e.Nearest == nil {
		return nil
	}
	return &api.NodeDiagnosis{Name: e.Nearest.Node,
		Failures: []api.FilterFailure{{FilterResult: e.Nearest.FilterResult}}}
}

func (in *inspector) deploymentNeedsUser(j *api.Job, summary *api.JobSummary) bool {
	d := in.Deployment(j.Name)
	switch {
	case d == nil:
		return false
	case summary.Status == api.JobUpdateFailed || d.Status == api.DeploymentPaused:
		return true
	}
	hasCanaries := slices.ContainsFunc(j.Tasks, func(t *api.Task) bool { return d.Unpromoted(t.Name) })
	if !hasCanaries || !d.Status.Active() {
		return false
	}
	return reason.Has(deployments.Assess(in.Snapshot, d, in.now).Reason, reason.AwaitPromotion)
}
