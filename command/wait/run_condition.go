package wait

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"cube/api"
	"cube/api/logmerge"
	"cube/api/rest"
	"cube/api/wording"
	"cube/command/cli"
	"cube/command/show"
)

// runCondition is met when the servers say that a job's version is ready.
type runCondition struct {
	name      string
	hintName  string // see cli.Meta.HintName
	version   uint64
	submitted uint64 // the Raft index of the change; 0 if unknown
	unchanged bool   // the submission did not create a new version

	dispatched  bool              // the job is a run that this command has launched
	awaitsBatch bool              // a batch job must complete, and not only start
	scale       *api.ScaleRequest // set if the goal is a number of instances, and not a version

	status  *api.JobStatus
	readErr error // permanent error from reading the job

	completeAtFirst bool // the job was already complete when it was first read
	readyAtFirst    bool // likewise, it was already ready
	hasWaited       bool // the job has waited for another task's release step
	// earlierRestarts holds, by instance ID, the restarts from before this version's deployment.
	earlierRestarts map[string]int
	earlierRuns     map[string]uint32 // see runsBeforeSubmission
}

func newRunCondition(r api.RegisteredJob) *runCondition {
	return &runCondition{name: r.Name, hintName: r.Name, version: r.Version}
}

func (c *runCondition) observe(status *api.JobStatus, err error) {
	if err != nil {
		if !api.IsTransient(err) {
			c.readErr = err
		}
		return
	}
	if c.status == nil {
		c.completeAtFirst = status.Summary.Status == api.JobComplete
		c.readyAtFirst = status.Job.Version == c.version && status.Readiness.State == api.ReadinessReady
		c.earlierRestarts = restartsBeforeDeployment(status)
		c.earlierRuns = c.runsBeforeSubmission(status)
	}
	c.status = status
	c.hasWaited = c.hasWaited || len(status.Job.Holds) > 0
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
	switch {
	case c.readErr != nil:
		return unmetOutcome(fmt.Sprintf("failed to read job %q", c.name), cli.Printable(c.readErr.Error()))
	case c.status == nil || c.status.Job.Version < c.version: // A server may lag behind.
		return outcome{}
	}
	r := &c.status.Readiness
	task := c.scaledTask()
	switch {
	case task != nil:
		return c.outcome(task.State, task.Summary)
	case c.rolledBack() && c.status.Deploying() && r.Needs == "":
		return outcome{hasDeadline: true} // A script must not go on while the failed version runs.
	case c.status.Job.Version > c.version:
		return c.superseded()
	case r.Needs == api.DeploymentPromote:
		return metOutcome("%s", r.Summary).withAdvice("To update the rest, run 'cube deployment promote " + c.hintName + "'")
	case r.Needs == api.DeploymentResume:
		return unmetOutcome(r.Summary)
	case r.State == api.ReadinessReady:
		return c.ready(now)
	case r.Started && !c.awaitsBatch && !c.dispatched:
		if c.status.Job.IsArray() {
			return metOutcome("job %q version %d: %s", c.name, c.version, show.ArrayProgress(&c.status.Summary))
		}
		return metOutcome("job %q version %d: %d of %[3]d instances running or complete", c.name, c.version, r.Desired)
	}
	o := c.outcome(r.State, r.Summary)
	o.hasDeadline = c.outlastsTimeout()
	return o
}

func (c *runCondition) outcome(state api.ReadinessState, summary string) outcome {
	switch state {
	case api.ReadinessReady:
		return metOutcome("%s", cli.Printable(summary))
	case api.ReadinessFailed:
		o := unmetOutcome(cli.Printable(summary))
		for _, reason := range c.status.Readiness.Reasons {
			o.reasons = append(o.reasons, cli.Printable(reason))
		}
		return o
	}
	return outcome{}
}

// scaledTask returns the readiness of the task that the command has scaled, or nil if that of the job applies.
func (c *runCondition) scaledTask() *api.TaskReadiness {
	if c.scale == nil {
		return nil
	}
	for _, t := range c.status.Readiness.Tasks {
		selected := c.scale.Task == "" || c.scale.Task == t.Task
		if selected && c.status.Job.Task(t.Task).Count == c.scale.Count {
			return &t
		}
	}
	return nil
}

func (c *runCondition) superseded() outcome {
	why := rest.Superseded(c.status, c.version)
	o := unmetOutcome(cli.Printable(why.Summary))
	for _, reason := range why.Reasons {
		o.reasons = append(o.reasons, cli.Printable(reason))
	}
	if c.rolledBack() && c.status.Readiness.State == api.ReadinessFailed {
		o.reasons = append(o.reasons, "going back has failed too: "+cli.Printable(c.status.Readiness.Summary))
	}
	return o
}

// rolledBack reports whether an automatic revert has replaced the awaited version.
func (c *runCondition) rolledBack() bool {
	return c.status != nil && c.status.Job.Version > c.version && !c.overtaken()
}

// overtaken reports whether somebody else's change has replaced the awaited version. Its own rollback doesn't count.
func (c *runCondition) overtaken() bool {
	if c.status == nil || c.status.Job.Version <= c.version {
		return false
	}
	return rest.Superseded(c.status, c.version).Err == rest.ErrSuperseded
}

func (c *runCondition) ready(now time.Time) outcome {
	summary := cli.Printable(c.status.Readiness.Summary)
	switch {
	case c.dispatched:
		return metOutcome("job %q is complete", c.name)
	case c.status.Job.Launches():
		return metOutcome("%s", summary).withAdvice(show.NextRun(c.status, c.hintName, now))
	case c.unchanged && c.completeAtFirst:
		return metOutcome("%s, so nothing was run", summary).withAdvice(RerunHint(c.hintName))
	}
	return metOutcome("%s", summary)
}

// leftAlone reports whether the command has had no effect on a job that keeps running or waits for its next run.
func (c *runCondition) leftAlone() bool {
	if !c.unchanged || !c.readyAtFirst || c.completeAtFirst {
		return false
	}
	d := c.status.Deployment
	return d == nil || d.Status == api.DeploymentSuccessful
}

func (c *runCondition) noChanges() string {
	return fmt.Sprintf("no changes: job %q is at version %d", c.name, c.version)
}

// outlastsTimeout reports whether only an explicit -timeout ends the wait. A deployment and a release step have their
// own deadlines, and a batch job takes as long as it takes.
func (c *runCondition) outlastsTimeout() bool {
	if c.deploying() || c.hasWaited {
		return true
	}
	job, summary := c.status.Job, &c.status.Summary
	if job.IsArray() && summary.Status != api.JobPending {
		return true
	}
	awaitsCompletion := c.awaitsBatch && job.Type.Completes()
	active := summary.Counts.Pending + summary.Counts.Preparing + summary.Counts.Running + summary.Counts.Unknown
	return awaitsCompletion && active > 0
}

// atAwaitedVersion reports whether the job has been read, and has the version that the command waits for.
func (c *runCondition) atAwaitedVersion() bool {
	return c.status != nil && c.status.Job.Version == c.version
}

// readiness returns the readiness of the awaited version. It is empty if the job has another one.
func (c *runCondition) readiness() api.Readiness {
	if !c.atAwaitedVersion() {
		return api.Readiness{}
	}
	return c.status.Readiness
}

func (c *runCondition) deploying() bool {
	return c.status.Job.Version == c.version && c.status.Deploying()
}

// RerunHint says how to run a finished batch job again.
func RerunHint(hintName string) string { return "To run it again: cube task restart " + hintName }

// abandoned returns the new instances that crashed and were later stopped when their deployment failed.
func (c *runCondition) abandoned() []*api.Allocation {
	return slices.DeleteFunc(api.OnePerSlot(c.status.Allocations, c.version), func(a *api.Allocation) bool {
		return !c.isAbandoned(a)
	})
}

func (c *runCondition) isAbandoned(a *api.Allocation) bool {
	newInstance := a.JobVersion == c.version && a.Replaces != ""
	stopped := a.Desired == api.DesiredStop && a.Phase != api.PhaseFailed
	crashedWithLogs := a.Restarts != 0 && logmerge.MayHaveLogs(a, a.Part)
	return newInstance && stopped && crashedWithLogs
}

func (c *runCondition) timedOut() outcome {
	if c.status == nil {
		return unmetOutcome(fmt.Sprintf("failed to read job %q", c.name))
	}
	if c.rolledBack() {
		return c.superseded()
	}
	r := &c.status.Readiness
	if r.Retiring > 0 && r.Ready >= r.Desired {
		return metOutcome("%s. Still stopping: %s", r.Summary, cli.CountOf(r.Retiring, "old instance"))
	}
	return c.outcome(api.ReadinessFailed, r.Summary)
}

// notPlaced is the phase of a slot without an instance.
const notPlaced = "not placed"

func (c *runCondition) lines() []instanceLine {
	if !c.atAwaitedVersion() || c.status.Job.Launches() {
		return nil
	}
	var out []instanceLine
	placed := map[string]bool{}
	for _, a := range c.status.Instances() {
		placed[a.Name] = true
		line := c.line(a)
		healthy := a.Phase == api.PhaseRunning && a.Health == api.HealthHealthy
		awaitsUpdate := a.JobVersion != c.version && healthy
		line.task = cli.TaskPath(c.name, a.Task)
		line.ready = line.done && (healthy || a.Phase == api.PhaseComplete)
		line.untouched = a.CreateIndex < c.submitted && (line.ready || awaitsUpdate)
		line.trouble = c.troubleOf(a)
		if a.JobVersion < c.version {
			line.awaits = c.awaited(a.Task)
		}
		out = append(out, line)
	}
	for _, a := range c.status.Surplus() {
		out = append(out, instanceLine{name: a.Name, id: a.ID, node: a.NodeName, phase: "stopping",
			task: cli.TaskPath(c.name, a.Task), surplus: true})
	}
	if c.status.Job.Type.EveryNode() {
		return out // system jobs don't have a fixed instance count
	}
	return append(out, c.emptySlots(placed)...)
}

// emptySlots returns a line for each slot that isn't among those with an instance.
func (c *runCondition) emptySlots(placed map[string]bool) (out []instanceLine) {
	for _, task := range c.status.Job.Tasks {
		phase := notPlaced
		if task.Parallel > 0 || c.status.Job.Run.Queued {
			phase = api.JobQueued
		}
		for n := range c.status.Job.CountOf(task) {
			name := api.InstanceName(c.name, task.Name, uint32(n))
			if !placed[name] {
				out = append(out, instanceLine{name: name, phase: phase, awaits: c.awaited(task.Name),
					task: cli.TaskPath(c.name, task.Name)})
			}
		}
	}
	return out
}

// isRoutine reports whether an explanation only says that a task waits for another one or for a release step.
func (c *runCondition) isRoutine(x api.Explanation) bool {
	inTrouble := len(x.Filters) > 0 || x.Retry != nil || x.GaveUp
	if inTrouble || x.Placed+x.Waiting < x.Wanted {
		return false
	}
	return x.Waiting > 0 || len(c.status.Job.Unreleased)+len(c.status.Job.Holds) > 0
}

// awaited returns the value for instanceLine.awaits.
func (c *runCondition) awaited(task string) string {
	if e := c.status.Evaluation; e != nil {
		for _, x := range e.Explanations {
			if x.Task == task && c.isRoutine(x) {
				return wording.Reason(x.Note)
			}
		}
	}
	return ""
}

// troubleOf returns the value for instanceLine.trouble.
func (c *runCondition) troubleOf(a *api.Allocation) string {
	switch {
	case a.JobVersion < c.version || a.Desired == api.DesiredStop:
		return ""
	case a.Phase == api.PhaseFailed || a.Phase == api.PhaseLost:
		return a.Phase.String()
	case a.Phase == api.PhaseRunning && a.Health == api.HealthUnhealthy:
		return "unhealthy"
	case a.Phase == api.PhaseComplete || a.Health == api.HealthHealthy:
		return ""
	case a.Restarts > 0 && !a.Excused:
		return "restarting"
	}
	return ""
}

func (c *runCondition) line(a *api.Allocation) instanceLine {
	line := lineOf(a)
	if a.JobVersion < c.version {
		if a.Phase.Terminal() && c.status.Job.Task(a.Task).MayEnd() {
			line.note = fmt.Sprintf("in version %d", a.JobVersion)
			line.done = a.Phase == api.PhaseComplete
			return line
		}
		line.note = fmt.Sprintf("still on version %d", a.JobVersion)
		if a.Phase.Terminal() && c.status.Job.Type.Completes() {
			line.note = fmt.Sprintf("in version %d", a.JobVersion)
		}
		if a.SlowStop {
			line.note += ": " + a.Message
		}
		return line
	}
	if a.Phase == api.PhaseRunning && c.status.Job.MustComplete(c.status.Job.Task(a.Task)) {
		line.note = cmp.Or(line.note, "other tasks wait for it to complete")
	}
	line.note = cmp.Or(line.note, show.HealthNote(c.status.Job.Task(a.Task), a))
	retry := c.status.Retry(a.Task)
	retriesSlot := retry != nil && retry.Instance == a.Name
	if retriesSlot && a.Phase == api.PhaseFailed {
		line.note += "; rescheduling at " + retry.At.Format(time.TimeOnly+" MST")
		if retry.Attempts > 0 {
			line.note += fmt.Sprintf(" (attempt %d of %d)", retry.Attempt, retry.Attempts)
		}
	}
	runsNormally := line.phase == "running" && line.note == ""
	line.done = runsNormally || line.phase == "complete"
	return line
}

func lineOf(a *api.Allocation) instanceLine {
	line := instanceLine{name: a.Name, id: a.ID, node: a.NodeName, phase: show.StatusOf(a), restarts: a.Restarts,
		failedStart: a.Restarts > 0 && a.StartedAt.IsZero()}
	if a.Phase != api.PhaseRunning || a.SlowStop {
		line.note = a.Message
	}
	return line
}
