// Package rollout decides whether a deployment continues, succeeds or fails. Assess is a pure function of the
// deployment, the job's allocations and the current time. A background loop on the leader stores the results, and the
// scheduler performs the actual updates.
package rollout

import (
	"cmp"
	"iter"
	"math"
	"slices"
	"time"

	"cube/api"
	"cube/api/reason"
	"cube/internal/model"
)

// Outcome is the result of assessing an active deployment.
type Outcome struct {
	Step    string     // transition to commit, such as model.StepProgress; empty if there is none
	Reason  api.Reason // reason for the change, or what the deployment is waiting for
	Culprit api.ID     // instance that caused the failure, if any
	Advice  api.Reason // what to do about the failure, if there is anything to say
	Task    string     // only for model.StepRelease
	Tasks   []api.DeploymentTask
	Healthy int // number of healthy instances running the target version
	// Next is the time by which the deployment must be reassessed. It is always set for an active deployment.
	Next     time.Time
	Deadline time.Time // Deadline is the time at which the deployment will fail unless it makes progress.
	// AwaitsDependent is set if a task hasn't been placed even though its dependency is ready. The task's depends_on
	// timeout still applies, so any change to the dependency's instances can fail the deployment. It is also set
	// while a failure waits for the updates of other tasks.
	AwaitsDependent bool
}

// Waits is what a deployment may wait for, apart from the job's allocations.
type Waits struct {
	Runs    []model.OneOffRun // the job's one-off jobs
	Release model.ReleaseWait
	Outage  bool // an instance or a release step is not placed; see api.Explanation.Outage
	// Evaluating is set while the scheduler has yet to look at the job. It may move an instance that awaits a login.
	Evaluating bool
	// Reverts reports whether a failure would lead to a revert. It may be nil.
	Reverts func() bool
	// Ahead returns the latest ProgressAt of an allocation and of those that start before it on its node. It may be
	// nil.
	Ahead func(api.ID) int64
	// Completed is like scheduler.State.Completed. It is only called for tasks that may complete.
	Completed func(job, task string, version uint64, slot uint32) bool
}

// Assess decides whether a deployment continues, succeeds or fails as of the given time. The caller must pass the job's
// current version. The iterator must yield the job's live allocations plus the most recent allocation in each slot,
// sorted by task and slot.
//
// A deployment fails if an instance of the target version fails permanently, uses an image that does not exist, or
// misses its task's healthy_deadline. That deadline is measured from when the instance was placed, its first start last
// advanced, or the deployment was resumed. A deployment also fails if it makes no progress within progress_deadline, if
// a task times out waiting for a dependency (depends_on), or if the deployment is not promoted or resumed within
// api.MaxDeploymentWait. Progress is one more healthy instance, a start that advances, or an old instance that is
// stopping. It succeeds once every slot has one healthy instance of the target version and no other instance that
// should keep running. A completed slot counts as healthy, and nothing else does if other tasks wait for the
// completion. Replacing instances in pairs doesn't make it succeed sooner: see checkPace.
//
// The deadlines don't run while only a node's outage holds the deployment up, for at most api.MaxDeploymentWait.
//
// If it would be reverted, an instance that keeps crashing also fails it. First, the release steps must succeed.
func Assess(d *model.Deployment, job *api.Job, rows iter.Seq[model.AllocationRow], now time.Time, w Waits) Outcome {
	j := assessment{d: d, job: job, now: now, tasks: map[string]*count{}, ahead: w.Ahead}
	j.evaluating = w.Evaluating
	j.outage = w.Outage && now.Before(d.CreatedAt.Add(api.MaxDeploymentWait))
	for _, t := range job.Tasks {
		c := &count{task: t, healthy: make([]bool, t.Count), running: make([]bool, t.Count),
			extra: make([]bool, t.Count), kept: make([]bool, t.Count)}
		c.DeploymentTask = api.DeploymentTask{Task: t.Name, Desired: t.Count}
		if was := d.Task(t.Name); was != nil {
			c.Canaries, c.Promoted = was.Canaries, was.Promoted
			c.Release = was.Release
			c.Early = was.Early
		}
		c.addCompleted(job, w)
		judgesUpdate := d.Before != 0 && !d.Automatic && !d.Repair
		if judgesUpdate && t.UpdatesInPairs(job.Type) {
			c.pace = &pace{first: math.MaxInt64, plans: map[uint64]int{}}
		}
		j.tasks[t.Name] = c
	}
	for row := range rows {
		j.noteStop(&row)
		c := j.tasks[row.Task]
		if c == nil {
			continue
		}
		switch {
		case int64(row.Slot) < int64(c.task.Count):
			j.count(c, &row)
		case row.Version != d.Version && row.Wanted():
			c.surplus = true
		}
	}
	for _, t := range job.Tasks {
		j.tasks[t.Name].addDisconnected()
		j.checkPace(j.tasks[t.Name])
	}
	j.checkCrashes(w.Reverts)
	j.checkDependencies()
	j.checkEnded()
	j.checkReleases(w.Runs)
	j.checkOtherRelease(w.Release)
	return j.outcome()
}

// assessment holds the state of a single Assess call.
type assessment struct {
	d       *model.Deployment
	job     *api.Job
	now     time.Time
	tasks   map[string]*count // by name; never iterated
	cause   api.Reason        // why the deployment failed
	culprit api.ID            // instance that caused the failure, if any
	next    time.Time         // earliest upcoming healthy_deadline across all instances

	outage   bool      // an instance that the deployment waits for is caught in a node's outage
	starting bool      // an instance of the target version is not healthy yet, on a node that works
	watchEnd time.Time // see checkPace; zero if that time has passed
	extendAt time.Time // when to extend the deadlines next; zero unless an outage or a stop holds the deployment up

	ahead    func(api.ID) int64 // see Waits
	workedAt int64              // the latest ProgressAt of the starts and stops that the deployment waits for

	evaluating      bool       // see Waits
	awaitsDependent bool       // see Outcome
	advice          api.Reason // see Outcome
	release         release
}

// count holds the assessment results for a single task.
type count struct {
	api.DeploymentTask
	task    *api.Task
	healthy []bool // slots with a healthy instance of the target version
	running []bool // slots with a running instance of the target version
	extra   []bool // slots with another instance that should keep running
	kept    []bool // slots with a healthy but disconnected instance of the target version
	done    []bool // slots that have completed
	// mustComplete is api.Job.MustComplete.
	mustComplete bool
	// newest is the time of the most recent placement for the target version.
	newest time.Time
	// surplus is set if an old instance is still running in a slot beyond the task's count. Such an instance is about
	// to be stopped, but it can't be ignored yet. If the task is scaled back up in the meantime, the instance will need
	// to be updated.
	surplus bool

	pace *pace // nil unless the task updates in pairs

	outdated bool                  // an instance of another version should keep running
	troubled []model.AllocationRow // instances of the target version that have failed, restarted or are unhealthy
	ended    *model.AllocationRow  // a failed instance, if the task may end
}

func (j *assessment) count(c *count, row *model.AllocationRow) {
	row.CreatedAt = max(row.CreatedAt, row.ReloadedAt) // Like a new placement, a reload resets all deadlines.
	ours, wanted := row.Version == j.d.Version, row.Wanted()
	if placed := time.Unix(0, row.CreatedAt); ours && placed.After(c.newest) {
		c.newest = placed
	}
	excused := j.blockedByOutage(row)
	j.outage = j.outage || excused
	c.note(row, ours)
	j.notePace(c, row)
	switch {
	case c.done[row.Slot]:
		c.extra[row.Slot] = c.extra[row.Slot] || wanted
	case wanted && row.Disconnected:
		// A disconnected instance only counts if it has not been replaced. See addDisconnected.
		c.kept[row.Slot] = ours && row.Health == api.HealthHealthy && !c.mustComplete
	case !ours:
		c.extra[row.Slot] = c.extra[row.Slot] || wanted
	case wanted:
		j.countWanted(c, row, excused)
	case j.failsDeployment(c, row):
		c.Unhealthy++
		if c.task.MayEnd() {
			c.ended = new(*row)
		} else {
			j.blame(row, reason.InstanceFailed.New)
		}
	}
}

// note records what the tasks that depend on this one need to know about an instance.
func (c *count) note(row *model.AllocationRow, ours bool) {
	if !ours {
		c.outdated = c.outdated || row.Wanted()
		return
	}
	if row.FailedPermanently() || row.Restarts > 0 || row.Health == api.HealthUnhealthy {
		c.troubled = append(c.troubled, *row)
	}
}

// countWanted counts an instance of the target version that should run.
func (j *assessment) countWanted(c *count, row *model.AllocationRow, excused bool) {
	c.Placed++
	c.running[row.Slot] = c.running[row.Slot] || row.Phase == api.PhaseRunning
	if row.Proven() && !c.mustComplete {
		c.Healthy++
		c.extra[row.Slot] = c.extra[row.Slot] || c.healthy[row.Slot]
		c.healthy[row.Slot] = true
		return
	}
	c.extra[row.Slot] = true
	if !excused {
		j.checkStarting(c, row)
	}
}

// failsDeployment reports whether an instance of the target version that has ended fails the deployment. If it was
// placed before the deployment started or resumed, it only does so if its task may end and its slot stays empty.
func (j *assessment) failsDeployment(c *count, row *model.AllocationRow) bool {
	if !row.FailedPermanently() || row.Desired != api.DesiredRun {
		return false
	}
	if j.isNew(row) {
		return true
	}
	slotEmpty := !c.extra[row.Slot] && !c.healthy[row.Slot]
	return c.task.MayEnd() && slotEmpty
}

// addCompleted counts the completed slots. Their allocations may have an older version, or be gone.
func (c *count) addCompleted(job *api.Job, w Waits) {
	c.done = make([]bool, c.task.Count)
	c.mustComplete = job.MustComplete(c.task)
	for slot := range c.done {
		if job.MayComplete(c.task) && w.Completed(job.Name, c.Task, job.Version, uint32(slot)) {
			c.done[slot] = true
			c.healthy[slot], c.running[slot] = true, true
			c.Placed++
			c.Healthy++
		}
	}
}

// allowance returns how long a running instance may take to complete or to pass its checks, even if healthy_deadline is
// shorter. It returns 0 if the instance gets no extra time.
func (c *count) allowance(row *model.AllocationRow) time.Duration {
	switch {
	case row.Phase != api.PhaseRunning:
		return 0
	case c.mustComplete:
		return api.MaxDeploymentWait
	case row.Health == api.HealthUnknown && row.Failure == model.FailureNone:
		return c.task.CheckAllowance()
	}
	return 0
}

// handOverRecheck is how soon to look whether the scheduler has found another node for an instance that awaits a login.
const handOverRecheck = 250 * time.Millisecond

// checkStarting fails the deployment if an instance of the target version can't become healthy in time.
func (j *assessment) checkStarting(c *count, row *model.AllocationRow) {
	j.starting = true
	if j.ahead != nil && j.startsSlowly(c, row) { // Looking at the node's other allocations is costly.
		row.ProgressAt = max(row.ProgressAt, j.ahead(row.ID))
	}
	j.workedAt = max(j.workedAt, row.ProgressAt)
	limit := max(c.task.Update.HealthyDeadline, c.allowance(row))
	due := j.since(row).Add(limit)
	if limit > c.task.Update.HealthyDeadline {
		j.workedAt = max(j.workedAt, due.UnixNano())
	}
	switch {
	case row.AwaitsLogin() && j.evaluating && due.After(j.now):
		j.next = api.Earliest(j.next, j.now.Add(handOverRecheck))
	case row.Failure.OfImage() && j.isNew(row):
		c.Unhealthy++
		j.blame(row, imageFailure(row.Failure, c.task).New)
	case !due.After(j.now):
		c.Unhealthy++
		j.blame(row, func(instance string) api.Reason {
			return reason.NotHealthyAfter.New(instance, limit)
		})
	default:
		j.next = api.Earliest(j.next, due)
	}
}

// startsSlowly reports whether an instance has used half of its healthy_deadline and is still in its first start.
func (j *assessment) startsSlowly(c *count, row *model.AllocationRow) bool {
	firstStart := row.Phase < api.PhaseRunning && row.Restarts == 0
	return firstStart && j.now.Sub(j.since(row)) >= c.task.Update.HealthyDeadline/2
}

// noteStop counts the stop of an old instance as progress until its ProgressAt, which may be in the future.
func (j *assessment) noteStop(row *model.AllocationRow) {
	if row.Version == j.d.Version || row.Disconnected {
		return
	}
	if row.Live() && row.Desired == api.DesiredStop {
		j.workedAt = max(j.workedAt, row.ProgressAt)
	}
}

// awaitProgress fails the deployment at its progress_deadline, unless starts or stops have advanced. Such progress is
// stored, because the instance that made it may be gone by the next assessment.
func (j *assessment) awaitProgress(v *Outcome, deadline time.Duration, failure api.Reason) {
	v.Deadline = j.d.ProgressAt.Add(deadline)
	storeAt := j.d.ProgressAt.Add(max(deadline/maxExtensions, time.Second))
	worked := j.workedAt >= storeAt.UnixNano()
	switch {
	case worked && !j.now.Before(storeAt):
		v.Step = model.StepProgress
		v.Deadline = j.now.Add(deadline)
	case !v.Deadline.After(j.now):
		v.Step, v.Reason = model.StepFail, failure
	case worked:
		j.extendAt = storeAt
	}
}

// imageFailure says what a failure of the image means for a task.
func imageFailure(f model.Failure, t *api.Task) reason.Args1[string] {
	switch {
	case f == model.FailureImageRefused:
		return reason.InstanceFailed
	case len(t.Artifacts) == 0:
		return reason.NoImage
	case t.Image == "":
		return reason.NoArtifact
	}
	return reason.NoFiles
}

// blockedByOutage reports whether an outage of the instance's node keeps it from becoming healthy or from being
// replaced.
func (j *assessment) blockedByOutage(row *model.AllocationRow) bool {
	if row.Failure != model.FailureEngine {
		return false
	}
	done := row.Version == j.d.Version && row.Live() && row.Proven()
	return !done && j.now.Before(j.d.CreatedAt.Add(api.MaxDeploymentWait))
}

// waitsOnlyForOutage reports whether the deployment only waits for an outage to end. Instances on working nodes
// keep their deadlines, so that an outage can't hide a bad version.
func (j *assessment) waitsOnlyForOutage(s sum) bool {
	awaitsPromotion := s.unpromoted && s.ready
	return j.outage && !j.starting && !awaitsPromotion
}

// awaitRecovery keeps extending the deadlines, so that the instances have most of their time when the outage ends.
func (j *assessment) awaitRecovery(v *Outcome, progress api.Reason) {
	v.Reason = progress
	v.Deadline = j.d.CreatedAt.Add(api.MaxDeploymentWait)
	for _, t := range j.job.Tasks {
		spare := t.Update.HealthyDeadline - t.Update.MinHealthyTime
		j.extendAt = api.Earliest(j.extendAt, j.d.Since.Add(max(spare/maxExtensions, time.Second)))
	}
	if !j.now.Before(j.extendAt) {
		v.Step = model.StepExtend
	}
}

// addDisconnected counts disconnected instances that have not been replaced, using their last known state.
func (c *count) addDisconnected() {
	for slot, kept := range c.kept {
		if kept && !c.healthy[slot] && !c.extra[slot] {
			c.healthy[slot], c.running[slot] = true, true
			c.Placed++
			c.Healthy++
		}
	}
}

// isNew reports whether the instance was placed after the deployment started or was last resumed. Earlier failures are
// ignored because the user may have fixed the problem before resuming.
func (j *assessment) isNew(row *model.AllocationRow) bool {
	return !time.Unix(0, row.CreatedAt).Before(j.d.Since)
}

// since returns the time from which the instance's healthy_deadline is measured.
func (j *assessment) since(row *model.AllocationRow) time.Time {
	if at := time.Unix(0, max(row.CreatedAt, row.ProgressAt)); !at.Before(j.d.Since) {
		return at
	}
	return j.d.Since
}

// blame records an instance as the cause of the deployment's failure, unless a cause is already recorded.
func (j *assessment) blame(row *model.AllocationRow, why func(instance string) api.Reason) {
	if j.cause == "" {
		j.cause, j.culprit = why(api.InstanceName(row.Job, row.Task, row.Slot)), row.ID
	}
}

// maxCrashes is how often a new instance may exit before a revert gives up on it. By default, that takes 15 s plus
// the program's own time.
const maxCrashes = 5

// checkCrashes fails an update that can be reverted if a new instance keeps exiting. It leaves that to healthy_deadline
// if the update also starts a task that the program may be waiting for.
func (j *assessment) checkCrashes(reverts func() bool) {
	for _, t := range j.job.Tasks {
		if j.d.Before == 0 || j.d.Automatic || len(j.tasks[t.Name].troubled) == 0 {
			continue
		}
		if !t.Update.AutoRevert && (reverts == nil || !reverts()) {
			continue
		}
		mayBeAwaited := func(other *api.Task) bool {
			c := j.tasks[other.Name]
			return other != t && len(other.Ports) > 0 && (!c.complete() || !c.newest.Before(j.d.CreatedAt))
		}
		for _, row := range j.tasks[t.Name].troubled {
			crashes := row.Wanted() && !row.Proven() && row.Failure == model.FailureExit && row.Restarts >= maxCrashes
			if crashes && j.isNew(&row) && !slices.ContainsFunc(j.job.Tasks, mayBeAwaited) {
				j.blame(&row, reason.KeepsCrashing.New)
			}
		}
	}
}

// resized reports whether any task's count differs from the count stored in the deployment. If so, the deployment must
// be updated right away, because promotions are validated against the stored count. The update also gives any added
// instances a fresh progress_deadline.
func (j *assessment) resized() bool {
	return slices.ContainsFunc(j.job.Tasks, func(t *api.Task) bool {
		was := j.d.Task(t.Name)
		return was != nil && was.Desired != t.Count
	})
}

// maxProgressWrites limits the number of progress updates committed per progress_deadline. Without it, a deployment
// would write a log entry for every instance.
const maxProgressWrites = 20

// maxExtensions limits the number of log entries per deadline during an outage, or a slow start or stop.
const maxExtensions = 10

// sum aggregates the results of all tasks.
type sum struct {
	complete bool // all tasks are complete; see count.complete
	// deadline is the shortest progress_deadline among the incomplete tasks.
	deadline time.Duration
	desired  int
	healthy  int

	// unpromoted is set if any canaries are awaiting promotion. The next three fields describe those canaries.
	unpromoted  bool
	ready       bool // all canaries are healthy
	wereReady   bool // all canaries were healthy according to the stored deployment
	autoPromote bool
}

func (j *assessment) sum() sum {
	s := sum{complete: true, ready: true, wereReady: true, autoPromote: true}
	for _, t := range j.job.Tasks {
		c := j.tasks[t.Name]
		s.healthy += c.Healthy
		s.desired += c.Desired
		if !c.complete() || j.job.AwaitedRelease(t.Name) != "" {
			s.complete = false
			if s.deadline == 0 || t.Update.ProgressDeadline < s.deadline {
				s.deadline = t.Update.ProgressDeadline
			}
		}
		if c.Canaries > 0 && !c.Promoted {
			wanted, was := min(c.Canaries, c.Desired), j.d.Task(t.Name)
			s.unpromoted = true
			s.ready = s.ready && c.Healthy >= wanted
			s.wereReady = s.wereReady && was != nil && was.Healthy >= wanted
			s.autoPromote = s.autoPromote && t.Update.AutoPromote
		}
	}
	return s
}

// complete reports whether every slot has one healthy instance of the target version and no other instance that should
// keep running.
func (c *count) complete() bool {
	return !c.surplus && !slices.Contains(c.healthy, false) && !slices.Contains(c.extra, true)
}

func (j *assessment) outcome() Outcome {
	s := j.sum()
	v := Outcome{Healthy: s.healthy, AwaitsDependent: j.awaitsDependent}
	for _, t := range j.job.Tasks {
		v.Tasks = append(v.Tasks, j.tasks[t.Name].DeploymentTask)
	}
	fail := func(reason api.Reason) { v.Step, v.Reason = model.StepFail, reason }
	wait := func(until time.Time, onTimeout, meanwhile api.Reason) {
		v.Reason, v.Deadline = meanwhile, until
		if !until.After(j.now) {
			fail(onTimeout)
		}
	}
	progress := reason.HealthyCount.New(s.healthy, s.desired)
	progressed := s.healthy > j.d.Healthy
	storeAt := j.d.ProgressAt.Add(s.deadline / maxProgressWrites)
	switch {
	case j.d.Status == api.DeploymentPaused:
		wait(j.d.ModifiedAt.Add(api.MaxDeploymentWait), reason.PausedTooLong.New(api.MaxDeploymentWait),
			cmp.Or(j.d.Reason, reason.Paused.New()))
	case s.complete && !s.unpromoted && !j.watchEnd.IsZero():
		j.watch(&v)
	case s.complete && !s.unpromoted:
		v.Step, v.Reason = model.StepSucceed, progress
	case j.cause != "":
		v.Culprit, v.Advice = j.culprit, j.advice
		fail(j.cause)
	case j.release.reason != "":
		j.awaitRelease(&v, s.deadline)
	case s.unpromoted && s.ready && s.autoPromote:
		v.Step, v.Reason = model.StepPromote, reason.CanariesHealthy.New()
	case j.resized(), progressed && !j.now.Before(storeAt):
		v.Step = model.StepProgress
	case j.waitsOnlyForOutage(s):
		j.awaitRecovery(&v, progress)
	case s.unpromoted && (s.ready || s.wereReady):
		meanwhile := reason.AwaitPromotion.New(j.d.Version)
		if !s.ready {
			// A previously healthy canary was moved or lost. Keep waiting, since its replacement has its own health
			// deadline.
			meanwhile = reason.Join(reason.CanaryReplaced.New(), progress)
		}
		wait(j.d.ProgressAt.Add(api.MaxDeploymentWait), reason.NotPromoted.New(api.MaxDeploymentWait),
			meanwhile)
	default:
		v.Reason = progress
		j.awaitProgress(&v, s.deadline, reason.NoProgress.New(s.healthy, s.desired, s.deadline))
	}
	j.setNext(&v, progressed, storeAt)
	return v
}

// setNext sets when the deployment must be reassessed. storeAt is when to record its progress, if it has made any.
func (j *assessment) setNext(v *Outcome, progressed bool, storeAt time.Time) {
	v.Next = v.Deadline
	if j.release.reason != "" {
		v.Next = api.Earliest(v.Next, j.now.Add(releaseRecheck))
	} else if v.Step == "" && progressed {
		v.Next = api.Earliest(v.Next, storeAt)
	}
	if v.Step == "" && j.d.Status == api.DeploymentRunning {
		v.Next = api.Earliest(v.Next, api.Earliest(j.next, j.extendAt))
		v.Deadline = api.Earliest(v.Deadline, j.next)
	}
}
