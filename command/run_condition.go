package command

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"cube/api"
	"cube/api/logmerge"
	"cube/api/wording"
)

// runCondition is met when all instances of a given job version are healthy or, for batch jobs, complete. Instance
// counts and health status come from the servers; runCondition only decides when to give up early.
type runCondition struct {
	name      string
	hintName  string // see Meta.hintName
	version   uint64
	reverts   bool // a failed deployment is reverted even without auto_revert
	untilDone bool // wait until all instances have completed
	unchanged bool // the submission did not create a new version

	// awaitsBatch is like untilDone, but only for batch jobs, and it gives up on instances that can't be placed.
	awaitsBatch bool
	scale       *api.ScaleRequest // set if the goal is a number of instances, and not a version

	status     *api.JobStatus
	readErr    error     // permanent error from reading the job
	noNodes    bool      // true if the cluster has no nodes
	progress   string    // snapshot of the instance states, used to detect progress
	progressAt time.Time // when the instances last made progress

	completeAtFirst bool // the job was already complete when it was first read

	now time.Time // time of the latest observation or check
	// earlierRestarts holds, by instance ID, the restarts from before this version's deployment.
	earlierRestarts map[string]int
	mostHealthy     int // the highest number of healthy instances seen
	// excused holds, by instance ID, the restarts from before the latest rise of mostHealthy.
	excused map[string]int
}

func newRunCondition(r api.RegisteredJob, now time.Time) *runCondition {
	return &runCondition{name: r.Name, hintName: r.Name, version: r.Version, progressAt: now}
}

func (c *runCondition) observe(status *api.JobStatus, err error, now time.Time) {
	if err != nil {
		if !api.IsTransient(err) {
			c.readErr = err
		}
		return
	}
	if c.status == nil {
		c.completeAtFirst = status.Summary.Status == api.JobComplete
		c.earlierRestarts = restartsBeforeDeployment(status)
	}
	c.status = status
	c.now = now
	c.excuseCrashes()
	var b strings.Builder
	for _, a := range status.Allocations {
		fmt.Fprintln(&b, a.ID)
		if a.Restarts == 0 { // a restarting instance is not making progress
			fmt.Fprintln(&b, a.Phase, a.Health, a.Message)
		}
	}
	if b.String() != c.progress {
		c.progress, c.progressAt = b.String(), now
	}
}

// restartsBeforeDeployment returns the restart counts of the instances that are older than the job's deployment.
func restartsBeforeDeployment(status *api.JobStatus) map[string]int {
	restarts := map[string]int{}
	for _, a := range status.Allocations {
		if d := status.Deployment; d != nil && a.CreateIndex < d.CreateIndex {
			restarts[a.ID] = a.Restarts
		}
	}
	return restarts
}

func (c *runCondition) check(now time.Time) outcome {
	c.now = now
	switch {
	case c.readErr != nil:
		return unmetOutcome(fmt.Sprintf("failed to read job %q", c.name), printable(c.readErr.Error()))
	case c.status == nil:
		return outcome{}
	}
	if c.scale != nil {
		return c.checkScale(c.checkVersion(now), now)
	}
	return c.checkVersion(now)
}

// checkVersion checks whether the whole job runs the version.
func (c *runCondition) checkVersion(now time.Time) outcome {
	job, e := c.status.Job, c.status.Evaluation
	deployment := c.checkDeployment()
	switch {
	case deployment.state != waiting:
		return deployment
	case job.Version > c.version:
		return unmetOutcome(fmt.Sprintf("job %q has been updated to version %d", c.name, job.Version))
	case job.Stopped:
		return unmetOutcome(fmt.Sprintf("job %q was stopped", c.name))
	case job.Version < c.version:
		return outcome{} // Ignore stale responses from a lagging server.
	case job.Launches():
		return metOutcome("job %q version %d is registered. %s", c.name, c.version, firstRun(c.status, c.hintName, now))
	case c.status.Summary.Status == api.JobComplete && c.evaluated() && !c.untilDone:
		return c.completed()
	case c.status.Summary.Status == api.JobFailed:
		return c.failed()
	case e != nil && e.Status == api.EvalFailed:
		return unmetOutcome(fmt.Sprintf("the scheduler failed to evaluate job %q", c.name),
			printable(wording.Reason(e.Message)))
	}
	instances := c.checkInstances(now)
	// If the update is already known to be stuck, there is no need to wait for the deployment's deadline.
	stuck := c.status.Summary.Status == api.JobUpdateStuck
	if instances.state == met && c.deploying() || instances.state == unmet && deployment.hasDeadline && !stuck {
		return outcome{hasDeadline: true} // wait for the deployment's result
	}
	instances.hasDeadline = c.outlastsTimeout()
	return instances
}

// outlastsTimeout reports whether only an explicit -timeout ends the wait. A deployment has its own deadline, and a
// batch job takes as long as it takes.
func (c *runCondition) outlastsTimeout() bool {
	counts := &c.status.Summary.Counts
	return c.deploying() ||
		c.awaitsBatch && c.status.Job.Type.Completes() &&
			counts.Pending+counts.Preparing+counts.Running+counts.Unknown > 0
}

// awaitsExit reports whether instances must complete, as opposed to being healthy.
func (c *runCondition) awaitsExit() bool {
	return c.untilDone || c.awaitsBatch && c.status.Job.Type.Completes()
}

// completed returns the outcome for a batch job that is complete.
func (c *runCondition) completed() outcome {
	if c.unchanged && c.completeAtFirst {
		return metOutcome("job %q version %d is complete, so nothing was run. %s", c.name, c.version,
			rerunHint(c.hintName))
	}
	return metOutcome("job %q version %d is complete", c.name, c.version)
}

// failed returns the outcome for a batch job that has used up its attempts.
func (c *runCondition) failed() outcome {
	reasons := c.reasons("")
	if !c.untilDone { // A dispatched job is better dispatched again, so that it gets its parent's corrections.
		reasons = append(reasons, rerunHint(c.hintName))
	}
	return unmetOutcome(fmt.Sprintf("job %q has failed", c.name), reasons...)
}

// rerunHint says how to run a finished batch job again.
func rerunHint(hintName string) string { return "To run it again: cube task restart " + hintName }

// evaluated reports whether the scheduler has finished evaluating this version.
func (c *runCondition) evaluated() bool {
	e := c.status.Evaluation
	return e == nil || e.JobVersion >= c.version && !e.Status.Open()
}

// desired returns how many instances should run this version. For system jobs, it excludes instances on ineligible
// nodes, which keep running the older version.
func (c *runCondition) desired() int {
	if !c.status.Job.Type.EveryNode() || !c.evaluated() {
		return c.status.Summary.Desired
	}
	return c.status.Summary.Desired - c.outdated()
}

// count tallies the instances by state. An instance counts as starting if it may still become ready on its own.
// Instances that cannot be placed count as failing. Outdated instances awaiting an update are excluded.
func (c *runCondition) count() (ready, starting, failing int) {
	for _, a := range c.instances() {
		switch task := c.status.Job.Task(a.Task); {
		case a.Phase == api.PhaseComplete && c.status.Job.Type.Completes() &&
			(a.JobVersion >= c.version || c.evaluated()):
			ready++
		case a.JobVersion < c.version:
		case a.Phase == api.PhaseRunning && a.Health == api.HealthHealthy && !c.awaitsExit():
			ready++
		case a.Desired == api.DesiredRun && c.isFailing(a, task):
			failing++
		default:
			starting++
		}
	}
	missing := c.notPlaced()
	// Completed instances show up as queued once they have been garbage collected. Count queued instances as ready
	// unless the scheduler failed to place them.
	if c.status.Job.Type.Completes() && c.evaluated() {
		ready += c.status.Summary.Counts.Queued - missing
	}
	return ready, starting, failing + missing
}

// instances returns the job's current allocations, one per slot. It must match how the servers count instances.
func (c *runCondition) instances() []*api.Allocation {
	job := c.status.Job
	return slices.DeleteFunc(api.OnePerSlot(c.status.Allocations, c.version), func(a *api.Allocation) bool {
		task := job.Task(a.Task)
		return task == nil || a.Slot >= job.Slots(task) ||
			a.Phase.Terminal() && (a.Desired == api.DesiredStop || a.Phase == api.PhaseLost && job.Type.EveryNode())
	})
}

// surplus returns instances that the job no longer needs but that have not stopped yet. These instances still hold
// their ports and volumes.
func (c *runCondition) surplus() []*api.Allocation {
	job := c.status.Job
	return slices.DeleteFunc(slices.Clone(c.status.Allocations), func(a *api.Allocation) bool {
		task := job.Task(a.Task)
		return a.Phase.Terminal() || task != nil && a.Slot < job.Slots(task)
	})
}

// retiring returns the old instances that have been replaced but are still stopping.
func (c *runCondition) retiring() (out []*api.Allocation) {
	for _, a := range c.status.Allocations {
		if a.JobVersion < c.version && a.ReplacedBy != "" && a.Desired == api.DesiredStop && !a.Phase.Terminal() {
			out = append(out, a)
		}
	}
	return out
}

// abandoned returns the new instances that crashed and were later stopped when their deployment failed.
func (c *runCondition) abandoned() []*api.Allocation {
	return slices.DeleteFunc(api.OnePerSlot(c.status.Allocations, c.version), func(a *api.Allocation) bool {
		return a.JobVersion != c.version || a.Desired != api.DesiredStop || a.Phase == api.PhaseFailed ||
			a.Replaces == "" || a.Restarts == 0 || !logmerge.MayHaveLogs(a, a.Part)
	})
}

// notPlaced returns the number of instances that the scheduler cannot place. If untilDone is set, blocked instances are
// excluded because the command waits for capacity to free up. Instances that are waiting on another task are also
// excluded, since that task determines the outcome.
func (c *runCondition) notPlaced() (n int) {
	e := c.status.Evaluation
	if e == nil || e.JobVersion < c.version {
		return 0
	}
	for i := range e.Explanations {
		x := &e.Explanations[i]
		if x.Retry == nil && (x.GaveUp || e.Status == api.EvalBlocked && !c.untilDone) {
			n += x.Wanted - x.Placed - x.Waiting
		}
	}
	return n
}

// retry returns the next reschedule attempt for a failed instance in the given task, or nil if there is none.
func (c *runCondition) retry(task string) *api.Retry {
	if e := c.status.Evaluation; e != nil && e.JobVersion >= c.version && e.Status.Open() {
		for i := range e.Explanations {
			if e.Explanations[i].Task == task {
				return e.Explanations[i].Retry
			}
		}
	}
	return nil
}

// reasons explains why instances are not ready. It omits errors that already appear in the given message, which the
// caller prints separately.
func (c *runCondition) reasons(known string) []string {
	var out []string
	if e := c.status.Evaluation; e != nil {
		out = explainAll(e.Explanations)
	}
	seen := map[string]bool{"": true}
	for _, a := range c.instances() {
		switch {
		case a.JobVersion < c.version, a.Phase == api.PhaseRunning && a.Health == api.HealthHealthy:
		case !seen[a.Message] && !strings.HasSuffix(known, ": "+a.Message):
			out = append(out, printable(a.Name+": "+a.Message))
			seen[a.Message] = true // report each distinct error only once
		}
	}
	if n := len(c.surplus()); n > 0 {
		out = append(out, "Still stopping: "+countOf(n, "instance"))
	}
	failing := 0
	for _, a := range c.status.Allocations {
		if c.isOutdated(a) && isFailing(a, c.now) {
			failing++
		}
	}
	if n := c.outdated() - failing; n > 0 {
		out = append(out, "Still running an older version: "+countOf(n, "instance"))
	}
	if failing > 0 {
		out = append(out, "Failing on an older version: "+countOf(failing, "instance"))
	}
	return out
}

// isOutdated reports whether an instance is meant to keep running, but has an older version.
func (c *runCondition) isOutdated(a *api.Allocation) bool {
	return a.JobVersion < c.version && !a.Phase.Terminal() && a.Desired == api.DesiredRun
}

// outdated returns how many instances still have an older version.
func (c *runCondition) outdated() (n int) {
	for _, a := range c.status.Allocations {
		if c.isOutdated(a) {
			n++
		}
	}
	return n
}

func (c *runCondition) timedOut() outcome {
	if c.status == nil {
		return unmetOutcome(fmt.Sprintf("failed to read job %q", c.name))
	}
	ready, _, _ := c.count()
	summary := fmt.Sprintf("job %q version %d has %d of %d instances %s",
		c.name, c.version, ready, c.desired(), c.targetState())
	if n := len(c.retiring()); n > 0 && ready >= c.desired() {
		return metOutcome("%s. Still stopping: %s", summary, countOf(n, "old instance"))
	}
	return unmetOutcome(summary, c.reasons("")...)
}

// targetState returns the state that instances must reach.
func (c *runCondition) targetState() string {
	switch {
	case c.awaitsExit():
		return "complete"
	case anyShowsHealth(c.status):
		return "healthy"
	case c.status.Job.Type.Completes():
		return "running or complete"
	}
	return "running"
}

// retrying reports whether Cube is still trying to start missing instances. Cube gives up when the deployment fails or
// the instances fail permanently.
func (c *runCondition) retrying() bool {
	if c.status == nil || c.status.Job.Stopped || c.status.Job.Version != c.version {
		return false
	}
	if d := c.status.Deployment; d != nil && (d.Status == api.DeploymentFailed || d.Status == api.DeploymentReverted) {
		return false
	}
	if e := c.status.Evaluation; e != nil && e.Status.Open() {
		return true
	}
	return slices.ContainsFunc(c.instances(), func(a *api.Allocation) bool {
		return a.JobVersion >= c.version && !a.Phase.Terminal() && a.Phase != api.PhaseRunning
	})
}

func (c *runCondition) lines() []instanceLine {
	if c.status == nil || c.status.Job.Version != c.version {
		return nil
	}
	var out []instanceLine
	placed := map[string]bool{}
	for _, a := range c.instances() {
		out = append(out, c.line(a))
		placed[a.Name] = true
	}
	for _, a := range c.surplus() {
		out = append(out, instanceLine{name: a.Name, id: a.ID, node: a.NodeName, phase: "stopping"})
	}
	for _, task := range c.status.Job.Tasks {
		if c.status.Job.Type.EveryNode() {
			break // system jobs don't have a fixed instance count
		}
		for n := range task.Count {
			name := api.InstanceName(c.name, task.Name, uint32(n))
			if !placed[name] {
				out = append(out, instanceLine{name: name, phase: "not placed"})
			}
		}
	}
	return out
}

func (c *runCondition) line(a *api.Allocation) instanceLine {
	line := lineOf(a)
	if a.JobVersion < c.version {
		line.note = fmt.Sprintf("still on version %d", a.JobVersion)
		return line
	}
	line.note = cmp.Or(line.note, healthNote(c.status.Job.Task(a.Task), a))
	if retry := c.retry(a.Task); retry != nil && a.Phase == api.PhaseFailed && retry.Instance == a.Name {
		line.note += "; rescheduling at " + retry.At.Format(time.TimeOnly+" MST")
		if retry.Attempts > 0 {
			line.note += fmt.Sprintf(" (attempt %d of %d)", retry.Attempt, retry.Attempts)
		}
	}
	line.done = line.phase == "running" && line.note == "" || line.phase == "complete"
	return line
}

func lineOf(a *api.Allocation) instanceLine {
	line := instanceLine{name: a.Name, id: a.ID, node: a.NodeName, phase: statusOf(a), restarts: a.Restarts,
		failedStart: a.Restarts > 0 && a.StartedAt.IsZero()}
	if a.Phase != api.PhaseRunning {
		line.note = a.Message
	}
	return line
}
