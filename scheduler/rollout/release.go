package rollout

import (
	"slices"
	"time"

	"cube/api"
	"cube/api/reason"
	"cube/internal/model"
)

// releaseRecheck is how often a deployment with a pending release step is assessed if no allocation changes. It has to
// notice when a node with an earlier step comes back.
const releaseRecheck = 5 * time.Second

// release is what the pending release steps mean for a deployment. A job runs one step at a time.
type release struct {
	start   string     // the task whose step should start now
	reason  api.Reason // what the deployment is waiting for
	running *api.Job   // a step that is running, which has a timeout of its own
	foreign bool       // the step belongs to another job, whose deployment limits the wait
}

// checkReleases fails the deployment if one of its steps has failed. Otherwise, it decides what to start or wait for.
func (j *assessment) checkReleases(runs []model.OneOffRun) {
	if len(j.job.Unreleased) == 0 {
		return
	}
	for i := range runs {
		run := &runs[i]
		if run.Job.IsConsole() {
			continue
		}
		c := j.tasks[run.Task()]
		ours := c != nil && c.Release == run.Job.Name
		// A step that was submitted before the deployment resumed doesn't count.
		newlyFailed := run.Status == api.OneOffFailed && !run.Job.SubmittedAt.Before(j.d.Since)
		switch {
		case ours && newlyFailed && j.cause == "":
			j.cause, j.culprit = reason.ReleaseFailed.New(run.Task()), run.Allocation
			if volumes := run.Job.OneOff.ReadOnly; len(volumes) > 0 {
				j.advice = reason.ReleaseReadOnly.New(volumes[0])
			}
		case run.Active:
			j.release = waitFor(run, ours)
			if j.ahead != nil {
				j.workedAt = max(j.workedAt, j.ahead(run.Allocation))
			}
		}
	}
	i := slices.IndexFunc(j.job.Unreleased, j.dependenciesMet)
	if i >= 0 && j.release.reason == "" {
		j.release = release{start: j.job.Unreleased[i],
			reason: reason.AwaitRelease.New(j.job.Unreleased[i])}
	}
}

// checkOtherRelease makes the deployment wait for another job's release step, and fails it if that step fails. The
// deployment waits for the job's own steps first.
func (j *assessment) checkOtherRelease(w model.ReleaseWait) {
	switch {
	case w.Failed && j.cause == "":
		j.cause = w.Reason()
	case w.Step != "" && len(j.job.Unreleased) == 0:
		j.release = release{reason: w.Reason(), foreign: true}
	}
}

func waitFor(run *model.OneOffRun, ours bool) (r release) {
	if run.Status == api.OneOffRunning {
		r.running = run.Job
	}
	switch {
	case run.DownNode != "":
		r.reason = reason.ReleaseUnreachable.New(run.Job.Name, run.DownNode)
	case !ours:
		r.reason = reason.ReleaseEarlier.New(run.Job.Name)
	case run.Status == api.OneOffRunning:
		r.reason = reason.ReleaseRunning.New(run.Task())
	default:
		r.reason = reason.ReleaseNotStarted.New(run.Task(), run.Job.Name)
	}
	return r
}

func (j *assessment) dependenciesMet(task string) bool {
	for _, d := range j.job.Task(task).DependsOn {
		if j.job.AwaitsRelease(d.Task) || slices.Contains(j.tasks[d.Task].meets(d), false) {
			return false
		}
	}
	return true
}

// awaitRelease fills in the outcome for a deployment that starts a release step or waits for one.
func (j *assessment) awaitRelease(v *Outcome, progressDeadline time.Duration) {
	v.Reason, v.Deadline = j.release.reason, j.d.ProgressAt.Add(progressDeadline)
	switch {
	case j.release.start != "":
		v.Step, v.Task = model.StepRelease, j.release.start
	case j.release.foreign:
		v.Deadline = j.now.Add(progressDeadline)
	case j.release.running != nil:
		// This is only an estimate. The node enforces the timeout, counting from the actual start.
		v.Deadline = j.release.running.SubmittedAt.Add(j.release.running.Tasks[0].MaxRunDuration)
		if soon := j.now.Add(releaseRecheck); v.Deadline.Before(soon) {
			v.Deadline = soon
		}
	case j.outage:
		// Don't use StepExtend here. It would make checkReleases ignore a later failure of this release step, and the
		// step would run twice.
		v.Deadline = j.d.CreatedAt.Add(api.MaxDeploymentWait)
		if j.now.Sub(j.d.ProgressAt) >= max(progressDeadline/maxExtensions, time.Second) {
			v.Step = model.StepProgress
		}
	default:
		j.awaitProgress(v, progressDeadline, v.Reason)
	}
}
