package model

import (
	"iter"
	"slices"
	"time"

	"cube/api"
	"cube/api/reason"
)

// KeptDeployments is the maximum number of deployments retained per job.
const KeptDeployments = 10

// Deployment rolls out one version of a service job. Stored deployments are immutable: to change one, store a new copy.
type Deployment struct {
	ID      api.ID
	Job     string
	Version uint64
	Before  uint64 `json:",omitempty"` // the version being replaced; 0 if the job is new or was stopped
	// Automatic is true if the deployment is an automatic revert. If such a deployment fails, the job is not reverted
	// again.
	Automatic bool `json:",omitempty"`
	// Repair is true if the site was down when the deployment began. Failed requests then don't stop it.
	Repair bool `json:",omitempty"`
	Status api.DeploymentStatus
	Reason api.Reason `json:",omitempty"` // reason for the current status
	By     string     // user or leader loop that made the last change
	// Version that the job was reverted to after the deployment failed.
	RevertedTo uint64               `json:",omitempty"`
	Healthy    int                  `json:",omitempty"` // highest number of healthy instances so far
	Tasks      []api.DeploymentTask // sorted by name
	// OnTrial names the tasks whose visitors have yet to show that the version works. See KeepsLastOld.
	OnTrial []string `json:",omitempty"`
	// Since holds the time at which the deployment was started or last resumed. Time elapsed before then doesn't count
	// toward the deadlines.
	Since      time.Time
	ProgressAt time.Time // when the deployment last made progress
	CreatedAt  time.Time // all timestamps use the leader's clock
	ModifiedAt time.Time
	CreateIndex,
	ModifyIndex uint64
}

// Task returns the named task's progress, or nil if the task isn't part of the deployment.
func (d *Deployment) Task(name string) *api.DeploymentTask {
	for i := range d.Tasks {
		if d.Tasks[i].Task == name {
			return &d.Tasks[i]
		}
	}
	return nil
}

// Change returns a reason that describes the deployment's latest transition, or "" if d is nil.
func (d *Deployment) Change() api.Reason {
	if d == nil {
		return ""
	}
	change := DeploymentContinued
	switch d.Status {
	case api.DeploymentPaused:
		change = DeploymentPausedNow
	case api.DeploymentSuccessful:
		change = DeploymentSucceeded
	case api.DeploymentFailed, api.DeploymentReverted:
		change = DeploymentFailedNow
	case api.DeploymentCancelled:
		change = DeploymentReplaced
	}
	return reason.Deployment.New(d.Version, string(change))
}

// IsBlocked reports whether the task's rollout is blocked, either because its canaries have not been promoted or
// because the deployment is paused or has failed. It returns false if d is nil.
func (d *Deployment) IsBlocked(task string) bool {
	if d == nil {
		return false
	}
	return d.Status == api.DeploymentPaused || d.Status == api.DeploymentFailed || d.Status == api.DeploymentReverted ||
		d.Unpromoted(task)
}

// KeepsLastOld reports whether the task's last healthy instance of an earlier version stays beside a healthy new one.
// If the new version fails its requests, some visitors are then still served. It returns false if d is nil.
func (d *Deployment) KeepsLastOld(task string) bool {
	return d != nil && d.Status == api.DeploymentRunning && slices.Contains(d.OnTrial, task)
}

// Unpromoted reports whether the task has canaries that have not been promoted.
func (d *Deployment) Unpromoted(task string) bool {
	if d == nil {
		return false
	}
	if !d.Status.Active() && d.Status != api.DeploymentFailed {
		return false
	}
	t := d.Task(task)
	return t != nil && t.Canaries > 0 && !t.Promoted
}

// View returns the representation of the deployment used by the HTTP API and the CLI. Pass wording.Reason as render.
func (d *Deployment) View(text IDText, render func(api.Reason) string) *api.DeploymentView {
	return &api.DeploymentView{
		ID: text.Format(d.ID), Job: d.Job, Version: d.Version, Before: d.Before, Automatic: d.Automatic,
		Status: d.Status, Reason: render(d.Reason),
		By: d.By, RevertedTo: d.RevertedTo, Tasks: d.Tasks, CreatedAt: d.CreatedAt, ModifiedAt: d.ModifiedAt,
		CreateIndex: d.CreateIndex, ModifyIndex: d.ModifyIndex,
	}
}

// Steps the leader takes to advance an active deployment.
const (
	StepProgress = "progress" // record progress
	StepExtend   = "extend"   // start the deadlines again, because a node's outage holds the deployment up
	StepPromote  = "promote"  // promote healthy canaries, for jobs with auto_promote
	StepTrial    = "trial"    // change Deployment.OnTrial
	StepRelease  = "release"  // start a task's release step
	StepSucceed  = "succeed"
	StepFail     = "fail"
)

// DeploymentChange describes what happened to a deployment. It is passed as an argument to reason.Deployment.
type DeploymentChange string

const (
	DeploymentStarted   DeploymentChange = "started"
	DeploymentContinued DeploymentChange = "continued"
	DeploymentPromoted  DeploymentChange = "promoted"
	DeploymentPausedNow DeploymentChange = "paused"
	DeploymentResumed   DeploymentChange = "resumed"
	DeploymentSucceeded DeploymentChange = "succeeded"
	DeploymentFailedNow DeploymentChange = "failed"
	DeploymentReplaced  DeploymentChange = "cancelled"
)

// RetriesRelease reports whether submitting next creates a new version although it has the same content as j. d is the
// deployment of j, or nil.
func RetriesRelease(j *api.Job, next *api.Job, d *Deployment) bool {
	failed := d != nil && d.Status == api.DeploymentFailed
	return !slices.Equal(j.Holds, next.Holds) || (j.AwaitsAnyRelease() && failed)
}

// ReleaseWait describes a job's wait for the release step of another job. The zero value means that there is none.
type ReleaseWait struct {
	Job, Step string
	Failed    bool // the step has failed, or will not run
}

// Reason says what the job waits for.
func (w ReleaseWait) Reason() api.Reason {
	if w.Failed {
		return reason.NotReleased.New(w.Step)
	}
	return reason.AwaitRelease.New(w.Step)
}

// RetriesFailure reports whether submitting j again creates a new version, because nothing else would replace one of
// its failed instances. rows yields the live allocations and the latest one of each slot.
func RetriesFailure(j *api.Job, rows iter.Seq[AllocationRow]) bool {
	if !slices.ContainsFunc(j.Tasks, (*api.Task).MayEnd) {
		return false
	}
	for row := range rows {
		if row.Version != j.Version || row.Desired != api.DesiredRun || !row.FailedPermanently() {
			continue
		}
		if t := j.Task(row.Task); t.MayEnd() && int(row.Slot) < t.Count {
			return true
		}
	}
	return false
}

// Reruns returns the renewals by which submitting next runs the completed instances of a service again. If there are
// any, even an unchanged job gets a new version. old is the current version and d its deployment; both may be nil.
func Reruns(old, next *api.Job, d *Deployment,
	completed func(job, task string, version uint64, slot uint32) bool) (renewals []api.Renewal) {
	if old == nil || old.Stopped {
		return nil
	}
	for _, t := range next.Tasks {
		if !t.MayEnd() {
			continue
		}
		if was := old.Task(t.Name); was == nil || !api.SameLineage(was, t) {
			continue
		}
		r := api.Renewal{Task: t.Name, Before: next.Version}
		for slot := range t.Count {
			if completed(old.Name, t.Name, old.Version, uint32(slot)) {
				r.Slots = append(r.Slots, slot)
			}
		}
		if len(r.Slots) > 0 {
			renewals = append(renewals, r)
		}
	}
	if len(renewals) == 0 || d == nil || !api.SpecEqual(old, next) {
		return renewals
	}
	if d.Status.Active() {
		return nil // They have just run.
	}
	if d.Status == api.DeploymentFailed && reason.Has(d.Reason, reason.MoreErrors) {
		return nil // A new version would roll out what has failed too many requests.
	}
	return renewals
}
