package readiness

import (
	"slices"
	"strings"
	"time"

	"cube/api"
	"cube/api/wording"
)

const (
	// maxFailedStarts is the number of failed starts after which an instance counts as failed.
	maxFailedStarts = 3
	// MaxCrashes is the same for exits. It is higher, because tasks often crash until a dependency is up. With the
	// default backoff, it is reached after about 15 seconds.
	MaxCrashes = 5
	// ElsewhereTimeout is how long to wait for an unhealthy instance that listens on the wrong address or port. Some
	// programs open a management port long before their main one.
	ElsewhereTimeout = time.Minute
	// maxMessages limits the different messages of instances in Readiness.Reasons.
	maxMessages = 20
)

func isHealthy(a *api.Allocation) bool {
	return a.Phase == api.PhaseRunning && a.Health == api.HealthHealthy
}

func (j *judge) isCurrent(a *api.Allocation) bool { return a.JobVersion >= j.Job.Version }

func (j *judge) isOutdated(a *api.Allocation) bool {
	return !j.isCurrent(a) && !a.Phase.Terminal() && a.Desired == api.DesiredRun
}

func advance(latest *time.Time, t time.Time) {
	if t.After(*latest) {
		*latest = t
	}
}

// survey looks at all allocations, including those that no longer hold a slot.
func (j *judge) survey() {
	j.progressAt = j.Job.SubmittedAt
	if j.Job.Scaled != nil {
		advance(&j.progressAt, j.Job.Scaled.At)
	}
	for _, r := range j.Releases {
		if a := r.Allocation; a != nil && r.Version == j.Job.Version {
			advance(&j.progressAt, a.ModifiedAt)
			j.releasing = j.releasing || !a.Phase.Terminal()
		}
	}
	for _, a := range j.Allocations {
		advance(&j.progressAt, a.CreatedAt)
		if a.Restarts == 0 { // A restarting instance is not making progress.
			advance(&j.progressAt, a.ModifiedAt)
		}
		switch {
		case j.isOutdated(a):
			j.outdated++
		case !j.isCurrent(a) && a.ReplacedBy != "" && !a.Phase.Terminal():
			j.out.Retiring++
		case j.isCurrent(a) && isHealthy(a) && j.Deploying():
			advance(&j.healthyAt, a.ModifiedAt)
		}
	}
	j.recheckAt(j.progressAt.Add(ProgressTimeout))
}

func (j *judge) recheckAt(t time.Time) {
	left := t.Sub(j.Now)
	if left <= 0 {
		return
	}
	if j.out.RecheckIn == 0 || left < j.out.RecheckIn {
		j.out.RecheckIn = left
	}
}

// count sorts the version's instances into ready, starting and failing ones. An instance is starting if it may still
// become ready by itself. Instances that can't be placed are failing.
func (j *judge) count() {
	batch, working := j.Job.Type.Completes(), 0
	for _, a := range j.instances {
		completed := batch && a.Phase == api.PhaseComplete
		if completed && (j.isCurrent(a) || j.evaluated()) {
			j.out.Ready++
			continue
		}
		if !j.isCurrent(a) || j.isCompleted(j.Job.Task(a.Task), a.Slot) {
			continue
		}
		switch {
		case j.isWorking(a):
			working++
		case isHealthy(a):
			j.out.Ready++
		case j.isHopeless(a):
			j.failing++
		default:
			j.starting++
			j.noteSlowStart(a)
		}
	}
	if j.Job.Type == api.JobService {
		j.out.Ready += j.Summary.Counts.Complete
	}
	j.starting += working
	j.failing += j.notPlaced()
	j.out.Desired = j.Summary.Desired
	if j.evaluated() && j.Job.Type.EveryNode() {
		j.out.Desired -= j.outdated // Instances on ineligible nodes keep their version.
	}
	if j.evaluated() && batch {
		// Completed instances show up as queued once they have been garbage collected.
		j.out.Ready += j.Summary.Counts.Queued - j.notPlaced()
		j.out.Started = working > 0 && j.out.Ready+working >= j.out.Desired && len(j.surplus)+j.out.Retiring == 0
	}
	if j.Job.IsArray() && working > 0 && j.failing+j.outdated == 0 {
		j.out.Started = true
	}
}

// isCompleted reports whether a slot of a service has completed.
func (j *judge) isCompleted(t *api.Task, slot int) bool {
	return t.MayEnd() && j.Completed(j.Job.Name, t.Name, j.Job.Version, uint32(slot))
}

// isWorking reports whether an instance is fine, but has to complete before it is ready.
func (j *judge) isWorking(a *api.Allocation) bool {
	return isHealthy(a) && (j.Job.Type.Completes() || j.Job.MustComplete(j.Job.Task(a.Task)))
}

func (j *judge) noteSlowStart(a *api.Allocation) {
	if at := j.startDeadline(a); a.Health == api.HealthUnhealthy && at.After(j.Now) {
		j.recheckAt(at)
		if j.out.SlowInstance == "" {
			j.out.SlowInstance, j.out.SlowTimeLeft = a.Name, at.Sub(j.Now)
		}
	}
}

// countSlots returns how many slots of each task have a healthy instance, and how many others have a hopeless one.
func (j *judge) countSlots() (healthy, failing map[string]int) {
	type slot struct {
		task   string
		number int
	}
	good := map[slot]bool{} // false for a slot with a hopeless instance; no entry for one that is still starting
	for _, a := range j.Allocations {
		t, s := j.Job.Task(a.Task), slot{a.Task, a.Slot}
		wanted := t != nil && a.Slot < j.Job.CountOf(t) && a.Desired == api.DesiredRun
		if !wanted {
			continue
		}
		if isHealthy(a) || (a.ReplacedBy == "" && j.isHopeless(a)) {
			good[s] = good[s] || isHealthy(a)
		}
	}
	for _, t := range j.Job.Tasks {
		for n := range j.Job.CountOf(t) {
			if j.isCompleted(t, n) {
				good[slot{t.Name, n}] = true
			}
		}
	}
	healthy, failing = map[string]int{}, map[string]int{}
	for s, ok := range good {
		if ok {
			healthy[s.task]++
		} else {
			failing[s.task]++
		}
	}
	return healthy, failing
}

// isHopeless reports whether an instance is failing, and has been retried often or long enough to stop waiting.
func (j *judge) isHopeless(a *api.Allocation) bool {
	switch {
	case a.Desired != api.DesiredRun || !a.Failing(j.Now):
		return false
	case a.Phase == api.PhaseFailed:
		// The instance may succeed on another node, so wait for the first attempt.
		if retry := j.Retry(a.Task); retry != nil {
			return retry.Attempt > 1
		}
		return j.Evaluation == nil || j.Evaluation.Status != api.EvalPending // The scheduler has seen the failure.
	case a.Phase == api.PhaseRunning:
		return j.staysUnhealthy(a)
	case a.StartedAt.IsZero():
		return a.Restarts >= maxFailedStarts || a.Phase == api.PhasePending
	}
	// It may have crashed only because another instance, such as a database, was slow to start.
	triedAgain := j.healthyAt.IsZero() || (a.Phase == api.PhasePending && a.ModifiedAt.After(j.healthyAt))
	return a.Restarts >= MaxCrashes && triedAgain
}

func (j *judge) staysUnhealthy(a *api.Allocation) bool {
	restarts := slices.ContainsFunc(j.Job.Task(a.Task).Checks, func(c api.Check) bool { return c.RestartAfter > 0 })
	// The checks of a slow program fail until it is up. If there is a deployment, it decides how long to wait, unless
	// the program is evidently up and listens somewhere else.
	slow := (j.Deploying() && !a.ListensElsewhere) || j.Now.Before(j.startDeadline(a))
	if restarts || slow {
		return false
	}
	return a.Health == api.HealthUnhealthy && !j.Job.Type.Completes()
}

// startDeadline returns when an instance of this version must be healthy. It is zero for all other instances.
func (j *judge) startDeadline(a *api.Allocation) time.Time {
	if !j.isCurrent(a) || j.Job.Type.Completes() {
		return time.Time{}
	}
	since := a.CreatedAt
	if a.Restarts == 0 && !a.StartedAt.IsZero() {
		advance(&since, api.Earliest(a.StartedAt, a.ModifiedAt)) // The node's clock may be ahead.
	}
	deadline := since.Add(j.Job.Task(a.Task).Update.HealthyDeadline)
	if a.ListensElsewhere {
		return api.Earliest(deadline, a.StartedAt.Add(ElsewhereTimeout))
	}
	return deadline
}

// notPlaced returns the number of instances that the scheduler can't place. A launched run queues for capacity, and an
// instance that waits for another task shares the fate of that task, so neither counts.
func (j *judge) notPlaced() (n int) {
	e := j.Evaluation
	if e == nil || e.JobVersion < j.Job.Version {
		return 0
	}
	blocked := e.Status == api.EvalBlocked && j.Job.Parent == ""
	for i := range e.Explanations {
		x := &e.Explanations[i]
		if x.Retry != nil {
			continue
		}
		if x.GaveUp || blocked {
			n += x.Wanted - x.Placed - x.Waiting
		}
	}
	return n
}

// reasons explains why the version is not ready.
func (j *judge) reasons() (out []string) {
	onlyReleaseFailed := j.Release.Failed && !j.deploymentFailed()
	if j.Job.Stopped || j.out.NoNodes || onlyReleaseFailed {
		return nil // The summary says it all.
	}
	cause := ""
	if j.deploymentFailed() {
		cause = j.deployment.Reason
		out = append(out, cause)
	}
	if e := j.Evaluation; e != nil {
		if e.Status == api.EvalFailed {
			out = append(out, wording.Reason(e.Message))
		}
		for i := range e.Explanations {
			out = append(out, wording.Explanation(&e.Explanations[i], time.Time{})...)
		}
	}
	failing := 0
	for _, a := range j.Allocations {
		if j.isOutdated(a) && a.Failing(j.Now) {
			failing++
		}
	}
	stopping := slices.DeleteFunc(slices.Clone(j.surplus), j.isOutdated) // A removed task may wait for a release step.
	return slices.Concat(out, j.messages(cause), wording.Leftovers(len(stopping), j.outdated-failing, failing))
}

// messages returns what the instances that are not healthy say, once each, unless the cause already ends with it.
func (j *judge) messages(cause string) (out []string) {
	seen := map[string]bool{"": true}
	for _, a := range j.instances {
		if !j.isCurrent(a) || isHealthy(a) {
			continue
		}
		repeated := seen[a.Message] || strings.HasSuffix(cause, ": "+a.Message)
		if repeated || j.isCompleted(j.Job.Task(a.Task), a.Slot) {
			continue
		}
		if len(out) < maxMessages {
			out = append(out, a.Name+": "+a.Message)
			seen[a.Message] = true
		}
	}
	return out
}
