package model

import (
	"slices"
	"time"

	"cube/api"
)

// DependencyDeadline returns the time at which the dependency times out, or the zero time if there is no timeout. The
// timer resets whenever a version is submitted, the job is scaled, a run leaves its queue, or the deployment starts or
// resumes. The deadline no longer applies once the task has started an instance, since the condition was met by then.
// The deployment argument may be nil.
func DependencyDeadline(d api.Dependency, j *api.Job, deployment *Deployment) time.Time {
	if d.Timeout == 0 {
		return time.Time{}
	}
	since := j.SubmittedAt
	if j.Run.DequeuedAt.After(since) {
		since = j.Run.DequeuedAt
	}
	if j.Scaled != nil && j.Scaled.At.After(since) {
		since = j.Scaled.At
	}
	sameVersion := deployment != nil && deployment.Version == j.Version
	if sameVersion && deployment.Since.After(since) {
		since = deployment.Since
	}
	return since.Add(d.Timeout)
}

// EndsWait reports whether a dependent task can stop waiting for this instance, although the instance doesn't meet d's
// condition. on is the instance's task.
func (r *AllocationRow) EndsWait(d api.Dependency, on *api.Task) bool {
	switch {
	case r.Desired != api.DesiredRun:
		return false
	case r.FailedPermanently():
		if d.Optional {
			return true
		}
		// A program that may end has been running, even if that was too short for the scheduler to see.
		return d.Condition == api.DependRunning && on.MayEnd() && r.Failure == FailureExit
	}
	if !d.Optional || d.Condition == api.DependComplete {
		return false
	}
	troubled := r.Restarts > 0 || r.Health == api.HealthUnhealthy
	return r.Live() && troubled
}

// DependentRestarts returns the renewals that api.Dependency.Restart asks for when next replaces old. next must already
// have its version number. old may be nil.
func DependentRestarts(old, next *api.Job) (renewals []api.Renewal) {
	if old == nil || old.Stopped {
		return nil
	}
	changed := func(t *api.Task) bool { return old.Task(t.Name) == nil || !api.SameInstance(old.Task(t.Name), t) }
	follows := func(d api.Dependency) bool {
		return d.Restart && (changed(next.Task(d.Task)) || next.BeginsRenewal(d.Task))
	}
	for _, t := range next.Tasks {
		if !slices.ContainsFunc(t.DependsOn, follows) || changed(t) || next.BeginsRenewal(t.Name) {
			continue
		}
		renewals = append(renewals, api.Renewal{Task: t.Name, Before: next.Version})
	}
	return renewals
}
