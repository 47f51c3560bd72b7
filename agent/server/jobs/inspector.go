package jobs

import (
	"cmp"
	"slices"
	"time"

	"cube/agent/server/access"
	"cube/agent/server/deployments"
	"cube/api"
	"cube/api/reason"
	"cube/api/wording"
	"cube/fsm"
	"cube/internal/lib/model"
	"cube/scheduler"
)

const (
	// normalWait is how long an instance can be waiting or starting before that counts as a problem.
	normalWait = time.Minute
	// failedBatchMemory is how long a failed batch job counts as a problem. The job itself stays in the job list for
	// much longer.
	failedBatchMemory = 24 * time.Hour
	// maxDiagnoses limits how many jobs get a full diagnosis, which checks every node. The remaining jobs use the
	// reason recorded by the scheduler, which names only the first filter that rejected the closest matching node.
	maxDiagnoses = 2 * api.MaxProblems
	// minRemembered is the minimum job size for which a "no problems" result is worth caching.
	minRemembered = 64
)

// Problems returns the most important problem of each job, highest priority first. To skip the jobs that were fine and
// haven't changed, pass the fine result of one call as wasFine to the next.
func Problems(s *fsm.Snapshot, o scheduler.Options, now time.Time,
	wasFine map[string]uint64) (found []OwnedProblem, fine map[string]uint64) {
	in := &inspector{Snapshot: s, options: o, now: now, wasFine: wasFine, fine: map[string]uint64{}}
	return in.problems(), in.fine
}

// inspector finds the most important problem of each job in one snapshot.
type inspector struct {
	*fsm.Snapshot
	options   scheduler.Options
	now       time.Time
	diagnoses int
	// For each job without instance problems, these maps record the index of its last change so that unchanged jobs
	// aren't rescanned. wasFine holds the results of the previous inspection.
	wasFine, fine map[string]uint64
}

// problems returns the problems of all jobs, highest priority first, and then those that visitors notice.
func (in *inspector) problems() (found []OwnedProblem) {
	launched := map[string]int{} // maps a parent job to its index in found
	for j := range in.Jobs() {
		p, ok := in.problem(j)
		if !ok {
			continue
		}
		// A broken periodic job launches many jobs that fail in the same way. Their names sort by time.
		if at, seen := launched[j.Parent]; seen && j.Parent != "" {
			found[at] = OwnedProblem{p, j.Name, j.Priority}
			continue
		}
		launched[j.Parent] = len(found)
		found = append(found, OwnedProblem{p, j.Name, j.Priority})
	}
	suffers := func(p OwnedProblem) int { return min(1, len(in.RouteFailures(p.Owner))) }
	slices.SortStableFunc(found, func(a, b OwnedProblem) int {
		return cmp.Or(b.priority-a.priority, suffers(b)-suffers(a))
	})
	return found
}

// problem returns the root cause of the job's problems. For example, a crashing database takes precedence over a task
// that depends on it.
func (in *inspector) problem(j *api.Job) (api.Problem, bool) {
	summary := in.Summary(j.Name)
	p, found := in.instanceProblem(j, summary)
	if work := workProblem(in.Snapshot, j, &summary, in.now); work != nil &&
		(p.Severity != api.SeverityError || in.ReleaseWait(j).Failed) {
		return *work, true
	}
	return wording.WithRouteFailures(p, summary.RouteFailures), found
}

// workProblem returns the problem of a job that doesn't do its work, whatever the state of its instances, or nil.
func workProblem(s *fsm.Snapshot, j *api.Job, summary *api.JobSummary, now time.Time) *api.Problem {
	switch w := s.ReleaseWait(j); {
	case w.Failed:
		held := wording.HeldProblem(j, w, s.LaunchedVersion(j.Name))
		return new(wording.WithRouteFailures(held, summary.RouteFailures))
	case summary.Status == api.JobBlocked:
		return new(wording.BlockedScheduleProblem(j))
	case len(summary.RouteFailures) > 0:
		return new(wording.RouteFailureProblem(j.Name, summary.RouteFailures))
	case !j.Stopped && !summary.Finished():
		return access.TokenProblem(s, j, now)
	}
	return nil
}

func (in *inspector) instanceProblem(j *api.Job, summary api.JobSummary) (api.Problem, bool) {
	// If a release step fails, the problem is its parent's deployment.
	if j.Stopped || j.Launches() || j.OneOff != nil || summary.Status == api.JobComplete ||
		(summary.Status == api.JobFailed && in.laterRunCompleted(j)) {
		return api.Problem{}, false
	}
	failing, unhealthy, slow := in.scanInstances(j, &summary)
	unplaced := in.unplaced(j)
	var p api.Problem
	switch {
	case failing.Count > 0:
		p = wording.FailureProblem(&failing, j.Task(failing.Row.Task))
	case unplaced != nil && unplaced.NoNodeFits():
		p = wording.NotPlacedProblem(j, unplaced, in.nearestNode(j, unplaced))
	case unhealthy.Count > 0:
		p = wording.UnhealthyProblem(&unhealthy, j.Task(unhealthy.Row.Task))
	case slow.Count > 0:
		p = wording.SlowStartProblem(&slow)
	case in.deploymentNeedsUser(j, &summary):
		return in.withWayBack(wording.DeploymentProblem(in.Deployment(j.Name)), &summary), true
	case unplaced != nil:
		p = wording.NotPlacedProblem(j, unplaced, nil)
	default:
		return p, false
	}
	return in.withWayBack(wording.DuringUpdate(p, &summary), &summary), true
}

// withWayBack suggests a revert if an update has gone wrong, and there is a version to go back to.
func (in *inspector) withWayBack(p api.Problem, s *api.JobSummary) api.Problem {
	if (s.Status == api.JobUpdateFailed || s.Status == api.JobUpdateStuck) && in.RevertTarget(s.Name, "") != nil {
		return wording.WithRevertHint(p)
	}
	return p
}

// laterRunCompleted reports whether j is a run of a periodic job that has succeeded since.
func (in *inspector) laterRunCompleted(j *api.Job) (found bool) {
	if parent := in.Job(j.Parent); parent == nil || parent.Periodic == nil {
		return false
	}
	in.Launches().Each(j.Parent, func(name string) bool { // newest first
		found = in.Summary(name).Status == api.JobComplete
		return !found && name != j.Name
	})
	return found
}

func (in *inspector) scanInstances(j *api.Job,
	summary *api.JobSummary) (failing, unhealthy, slow wording.FailingInstances) {
	index := in.TableIndex(fsm.WatchKey{Table: fsm.TableJobAllocations, Key: j.Name})
	if in.wasFine[j.Name] == index {
		in.fine[j.Name] = index
		return failing, unhealthy, slow
	}
	fine := true
	for row := range in.JobRows(j.Name) {
		if !matters(j, summary, &row) {
			continue
		}
		ready := row.Phase == api.PhaseRunning && (row.Health == api.HealthHealthy || j.Type.Completes())
		if ready && row.Failure == model.FailureNone {
			continue
		}
		status, _ := in.AllocationStatusOf(row.ID)
		group := &slow
		switch {
		case in.hasCrashed(j, &row):
			group = &failing
		case ready || !row.Live():
			continue
		case row.Health == api.HealthUnhealthy:
			group = &unhealthy
		case in.now.Sub(time.Unix(0, max(row.CreatedAt, status.StartedAt*int64(time.Millisecond)))) < normalWait:
			fine = false
			continue
		}
		fine = false
		if group.Count++; group.Count == 1 {
			*group = wording.FailingInstances{Count: 1, Desired: summary.Desired, Row: row, Status: status,
				Node: in.NodeName(row.Node)}
		}
	}
	if fine && summary.Desired >= minRemembered {
		in.fine[j.Name] = index
	}
	return failing, unhealthy, slow
}

// matters reports whether the instance should be running. Lost and disconnected instances are reported as a problem
// with their node instead, and so are those whose engine is down.
func matters(j *api.Job, summary *api.JobSummary, row *model.AllocationRow) bool {
	t := j.Task(row.Task)
	if t == nil || row.Desired != api.DesiredRun || row.Disconnected || row.Failure == model.FailureEngine ||
		(!j.Type.EveryNode() && int(row.Slot) >= t.Count) {
		return false
	}
	if j.Type == api.JobBatch && row.Version != j.Version {
		return row.Live() // Otherwise, the slot waits for its turn with the new version.
	}
	return row.Live() ||
		(row.FailedPermanently() && (summary.Counts.Failed > 0 || summary.Status == api.JobUpdateFailed))
}

// hasCrashed is api.Allocation.Crashing, except that a batch job's failure is forgotten after a while.
func (in *inspector) hasCrashed(j *api.Job, row *model.AllocationRow) bool {
	if row.Failure == model.FailureNone && row.Phase != api.PhaseFailed {
		return false // Building an allocation is too slow for a large job that is starting.
	}
	a, _ := in.Allocation(row.ID)
	forgotten := j.Type.Completes() && a.Phase == api.PhaseFailed && !a.FinishedAt.IsZero() &&
		in.now.Sub(a.FinishedAt) >= failedBatchMemory
	return a.Crashing(in.now) && !forgotten
}

// unplaced returns why the scheduler can't place all of the job's instances. It returns nil if they can be placed or
// haven't been waiting unusually long.
func (in *inspector) unplaced(j *api.Job) *api.Explanation {
	e := in.Open(j.Name)
	if e == nil || e.JobVersion != j.Version {
		return nil
	}
	at := slices.IndexFunc(e.Explanations, func(x api.Explanation) bool {
		return x.NoNodeFits() || x.GaveUp || reason.Has(x.Note, reason.NoNodes)
	})
	if at < 0 && in.now.Sub(e.At) >= normalWait {
		at = slices.IndexFunc(e.Explanations, func(x api.Explanation) bool { return x.Note != "" })
	}
	if at < 0 {
		return nil
	}
	return &e.Explanations[at]
}

// awaitedNode returns a node that would fit if it weren't down, unless another one only lacks room.
func (in *inspector) awaitedNode(d *api.TaskDiagnosis) *api.NodeDiagnosis {
	if !slices.ContainsFunc(d.Nodes[d.Nearest].Failures, func(f api.FilterFailure) bool { return !f.Kind.Numeric() }) {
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
	if in.diagnoses++; in.diagnoses <= maxDiagnoses && j.Task(e.Task) != nil {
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
	return hasCanaries && d.Status.Active() && reason.Has(
		deployments.Assess(in.Snapshot, d, in.now).Reason, reason.AwaitPromotion)
}

// OwnedProblem is a problem that is only shown to callers who can see the affected job or instance.
type OwnedProblem struct {
	api.Problem
	Owner    string // name of a job or instance
	priority int
}
