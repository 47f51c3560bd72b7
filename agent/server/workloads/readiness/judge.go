// Package readiness decides whether a job's current version is ready, waiting or failed. The answer only depends on the
// job's status and the time, so every client gets the same one, however long it has been watching.
package readiness

import (
	"fmt"
	"slices"
	"time"

	"cube/api"
	"cube/api/wording"
	"cube/internal/model"
)

// ProgressTimeout is how long nothing must happen before failing instances fail their version. It gives the scheduler
// time to react, and new clients time to join.
const ProgressTimeout = 5 * time.Second

// Facts are what Judge needs besides the job's status.
type Facts struct {
	Now     time.Time // on the cluster's clock
	NoNodes bool
	Reverts bool // a failed deployment will be reverted
	Release model.ReleaseWait
	Parent  *api.Job // the job that has launched this one, if it exists
	// Completed is fsm.Snapshot.Completed. It is only called for the tasks of a service that may complete.
	Completed func(job, task string, version uint64, slot uint32) bool
}

// judge holds the state of one call of Judge.
type judge struct {
	*api.JobStatus
	Facts
	instances, surplus []*api.Allocation
	deployment         *api.DeploymentView // of the current version, or nil
	outdated           int                 // instances of older versions that are meant to keep running
	starting, failing  int                 // see count
	releasing          bool                // one of the version's release steps is running
	progressAt         time.Time
	healthyAt          time.Time // about when the deployment last got one more healthy instance
	goal               string    // what the instances must be, such as "healthy"
	out                api.Readiness
}

// Judge returns the readiness of the job's current version. It takes time in proportion to the job's allocations.
func Judge(status *api.JobStatus, f Facts) api.Readiness {
	j := &judge{JobStatus: status, Facts: f, instances: status.Instances(), surplus: status.Surplus(),
		goal: wording.InstanceGoal(status)}
	if d := status.Deployment; d != nil && d.Version == status.Job.Version {
		j.deployment = d
	}
	j.out.NoNodes = f.NoNodes && j.Evaluation != nil && j.Evaluation.Status == api.EvalBlocked
	j.survey()
	j.count()
	j.out.State, j.out.Summary = j.judgeVersion()
	if j.out.State != api.ReadinessReady {
		j.out.Reasons = j.reasons()
		j.out.Retrying = j.retrying()
	}
	j.judgeTasks()
	return j.out
}

func (j *judge) judgeVersion() (api.ReadinessState, string) {
	e := j.Evaluation
	paused := j.deployment != nil && j.deployment.Status == api.DeploymentPaused
	switch {
	case j.Job.Stopped:
		return api.ReadinessFailed, fmt.Sprintf("job %q was stopped", j.Job.Name)
	case j.deploymentFailed() || paused:
		return j.judgeHalted()
	case j.Release.Failed:
		return api.ReadinessFailed, j.name() + " cannot start: " + wording.Reason(j.Release.Reason())
	case j.Release.Step != "":
		return api.ReadinessWaiting, j.name() + " is " + wording.Reason(j.Release.Reason())
	case j.Job.Run.Queued:
		return api.ReadinessWaiting, fmt.Sprintf("job %q is %s", j.Job.Name, wording.QueuedRun(j.Parent))
	case j.Job.Launches():
		return api.ReadinessReady, j.name() + " is registered"
	case j.Summary.Status == api.JobComplete && j.evaluated() && !j.Deploying():
		return api.ReadinessReady, j.name() + " is complete"
	case j.Summary.Status == api.JobFailed:
		return api.ReadinessFailed, fmt.Sprintf("job %q has failed", j.Job.Name)
	case e != nil && e.Status == api.EvalFailed:
		return api.ReadinessFailed, fmt.Sprintf("the scheduler failed to evaluate job %q", j.Job.Name)
	case j.Deploying():
		return j.judgeDeploying()
	}
	return j.judgeByInstances()
}

// judgeHalted judges a version whose deployment is paused or has failed. Its instances may still have become ready. For
// example, a slow program may have started after the deadline.
func (j *judge) judgeHalted() (api.ReadinessState, string) {
	d := j.deployment
	state, summary := j.judgeByInstances()
	switch {
	case state == api.ReadinessReady && !j.Job.AwaitsAnyRelease() && j.Summary.Status != api.JobUpdateFailed:
		return state, summary + j.deploymentNote()
	case d.Status == api.DeploymentPaused:
		j.out.Needs = api.DeploymentResume
		return api.ReadinessWaiting, "deployment of " + j.name() + " is paused"
	}
	return api.ReadinessFailed, "deployment of " + j.name() + " failed"
}

// judgeDeploying never reports success, because the deployment decides that. The deployment also decides about
// failure if it has canaries or would be reverted, unless the update is already known to be stuck.
func (j *judge) judgeDeploying() (api.ReadinessState, string) {
	canaries, healthy := 0, true
	for _, t := range j.deployment.Tasks {
		if t.Canaries > 0 && !t.Promoted {
			canaries += min(t.Canaries, t.Desired)
			healthy = healthy && t.Healthy >= min(t.Canaries, t.Desired)
		}
	}
	manual := func(t *api.Task) bool { return t.Update.Canary > 0 && !t.Update.AutoPromote }
	if canaries > 0 && healthy && slices.ContainsFunc(j.Job.Tasks, manual) {
		j.out.Needs = api.DeploymentPromote
		return api.ReadinessWaiting, fmt.Sprintf("%s: %d of %[2]d canaries healthy", j.name(), canaries)
	}
	decides := (j.Reverts || canaries > 0) && j.Summary.Status != api.JobUpdateStuck
	if state, summary := j.judgeByInstances(); state == api.ReadinessFailed && !decides {
		return state, summary
	}
	return j.waiting()
}

// judgeByInstances judges the version without regard to its deployment.
func (j *judge) judgeByInstances() (api.ReadinessState, string) {
	ready, desired := j.out.Ready, j.out.Desired
	everyNode := j.Job.Type.EveryNode()
	var failure string
	switch {
	case everyNode && !j.evaluated() && j.failing == 0:
		return j.waiting() // The scheduler has not chosen the nodes yet.
	case everyNode && desired == 0:
		failure = j.name() + " is not running on any node"
	case ready >= desired && len(j.surplus)+j.out.Retiring > 0:
		return j.waiting()
	case ready >= desired:
		return api.ReadinessReady, fmt.Sprintf("%s: %d of %d instances %s", j.name(), ready, desired, j.goal)
	case j.out.NoNodes:
		failure = "the cluster has no clients"
	case (len(j.surplus) > 0 || j.releasing) && j.Deploying() && j.notPlaced() == j.failing:
		return j.waiting() // Instances that are surplus, or wait for the step, may hold what the others need.
	case j.failing > 0 && j.starting == 0 && j.out.Retiring == 0:
		which := "instances"
		if j.outdated > 0 {
			which = "instances of this version"
		}
		failure = fmt.Sprintf("%s was submitted, but %d of %d %s are %s", j.name(), ready, desired, which, j.goal)
	}
	if failure != "" && j.stalled() {
		return api.ReadinessFailed, failure
	}
	return j.waiting()
}

func (j *judge) waiting() (api.ReadinessState, string) {
	return api.ReadinessWaiting,
		fmt.Sprintf("%s has %d of %d instances %s", j.name(), j.out.Ready, j.out.Desired, j.goal)
}

// judgeTasks judges each task on its own, for users who have scaled one. They don't care about the other tasks, or
// about a deployment that is stuck.
func (j *judge) judgeTasks() {
	if j.Job.Stopped || j.Job.Type != api.JobService {
		return
	}
	settled := j.Deployment == nil || (j.deployment != nil && j.deployment.Status == api.DeploymentSuccessful)
	if settled && j.out.State == api.ReadinessReady {
		return
	}
	healthy, failing := j.countSlots()
	for _, t := range j.Job.Tasks {
		count := j.Job.CountOf(t)
		r := api.TaskReadiness{Task: t.Name, State: api.ReadinessWaiting,
			Summary: fmt.Sprintf("task %q: %d of %d instances %s", t.Name, healthy[t.Name], count, j.goal)}
		if !settled {
			r.Summary += j.deploymentNote()
		}
		stopping := slices.ContainsFunc(j.surplus, func(a *api.Allocation) bool { return a.Task == t.Name })
		switch {
		case healthy[t.Name] == count && !stopping:
			r.State = api.ReadinessReady
		case settled:
			continue
		case !stopping && healthy[t.Name]+failing[t.Name]+j.notPlaced() >= count && j.stalled():
			r.State = api.ReadinessFailed
		}
		j.out.Tasks = append(j.out.Tasks, r)
	}
}

func (j *judge) name() string { return fmt.Sprintf("job %q version %d", j.Job.Name, j.Job.Version) }

func (j *judge) deploymentNote() string {
	return fmt.Sprintf(". Deployment of version %d: %s", j.Deployment.Version, j.Deployment.Status)
}

func (j *judge) deploymentFailed() bool {
	d := j.deployment
	if d == nil {
		return false
	}
	return d.Status == api.DeploymentFailed || d.Status == api.DeploymentReverted
}

// evaluated reports whether the scheduler has finished evaluating this version.
func (j *judge) evaluated() bool {
	if j.Job.Run.Queued {
		return false
	}
	e := j.Evaluation
	if e == nil {
		return true
	}
	return e.JobVersion >= j.Job.Version && !e.Status.Open()
}

func (j *judge) stalled() bool { return !j.Now.Before(j.progressAt.Add(ProgressTimeout)) }

func (j *judge) retrying() bool {
	if j.Job.Stopped || j.deploymentFailed() || j.Release.Failed {
		return false
	}
	if j.Evaluation != nil && j.Evaluation.Status.Open() {
		return true
	}
	return slices.ContainsFunc(j.instances, func(a *api.Allocation) bool {
		return j.isCurrent(a) && !a.Phase.Terminal() && a.Phase != api.PhaseRunning
	})
}
