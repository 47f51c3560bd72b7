package api

import (
	"context"
	"time"

	"cube/api/reason"
)

// DeploymentStatus is the status of a deployment.
type DeploymentStatus string

const (
	DeploymentRunning    DeploymentStatus = "running"    // in progress
	DeploymentPaused     DeploymentStatus = "paused"     // paused by a user, for at most MaxHold
	DeploymentSuccessful DeploymentStatus = "successful" // all instances have been updated and have become healthy
	// The deployment missed a deadline, or a user marked it as failed.
	DeploymentFailed DeploymentStatus = "failed"
	// The deployment failed, and the job was reverted to its last stable version.
	DeploymentReverted  DeploymentStatus = "reverted"
	DeploymentCancelled DeploymentStatus = "cancelled" // the job was stopped or updated again
)

// Active reports whether the deployment is running or paused. A job has at most one active deployment, which is always
// for the current version.
func (s DeploymentStatus) Active() bool { return s == DeploymentRunning || s == DeploymentPaused }

// MaxHold is how long a deployment can be paused or awaiting promotion before it fails. This keeps forgotten
// deployments from staying active forever.
const MaxHold = 24 * time.Hour

// KeptDeployments is the maximum number of deployments retained per job.
const KeptDeployments = 10

// Deployment rolls out one version of a service job. Stored deployments are immutable: to change one, store a new copy.
type Deployment struct {
	ID      ID
	Job     string
	Version uint64
	Before  uint64 `json:",omitempty"` // the version being replaced; 0 if the job is new or was stopped
	// Automatic is true if the deployment is an automatic revert. If such a deployment fails, the job is not reverted
	// again.
	Automatic bool `json:",omitempty"`
	// Repair is true if the site was down when the deployment began. Failed requests then don't stop it.
	Repair     bool `json:",omitempty"`
	Status     DeploymentStatus
	Reason     Reason           `json:",omitempty"` // reason for the current status
	By         string           // user or leader loop that made the last change
	RevertedTo uint64           `json:",omitempty"` // version that the job was reverted to after the deployment failed
	Healthy    int              `json:",omitempty"` // highest number of healthy instances so far
	Tasks      []DeploymentTask // sorted by name
	// Since holds the time at which the deployment was started or last resumed. Time elapsed before then doesn't count
	// toward the deadlines.
	Since      time.Time
	ProgressAt time.Time // when the deployment last made progress
	CreatedAt  time.Time // all timestamps use the leader's clock
	ModifiedAt time.Time
	CreateIndex,
	ModifyIndex uint64
}

// DeploymentTask tracks a single task's progress within a deployment.
type DeploymentTask struct {
	Task      string
	Canaries  int  `json:",omitempty"` // number of canaries to start first
	Promoted  bool `json:",omitempty"` // the canaries have been promoted
	Desired   int  // total number of instances
	Placed    int  // instances running the new version
	Healthy   int  // placed instances that are healthy
	Unhealthy int  // new instances that failed or did not become healthy in time
	// Unproven is set if the task was scaled to 0 before any instance became healthy. This flag prevents the version
	// from being marked as stable.
	Unproven bool `json:",omitempty"`
	// Release is the one-off job that the deployment has started for the task's release step, if any.
	Release string `json:",omitempty"`
}

// Task returns the named task's progress, or nil if the task isn't part of the deployment.
func (d *Deployment) Task(name string) *DeploymentTask {
	for i := range d.Tasks {
		if d.Tasks[i].Task == name {
			return &d.Tasks[i]
		}
	}
	return nil
}

// Change returns a reason that describes the deployment's latest transition, or "" if d is nil.
func (d *Deployment) Change() Reason {
	if d == nil {
		return ""
	}
	change := DeploymentContinued
	switch d.Status {
	case DeploymentPaused:
		change = DeploymentPausedNow
	case DeploymentSuccessful:
		change = DeploymentSucceeded
	case DeploymentFailed, DeploymentReverted:
		change = DeploymentFailedNow
	case DeploymentCancelled:
		change = DeploymentReplaced
	}
	return reason.Deployment.New(d.Version, string(change))
}

// OnHold reports whether the task's rollout is blocked, either because its canaries have not been promoted or because
// the deployment is paused or has failed. It returns false if d is nil.
func (d *Deployment) OnHold(task string) bool {
	if d == nil {
		return false
	}
	return d.Status == DeploymentPaused || d.Status == DeploymentFailed || d.Status == DeploymentReverted ||
		d.Unpromoted(task)
}

// Unpromoted reports whether the task has canaries that have not been promoted.
func (d *Deployment) Unpromoted(task string) bool {
	if d == nil || !d.Status.Active() && d.Status != DeploymentFailed {
		return false
	}
	t := d.Task(task)
	return t != nil && t.Canaries > 0 && !t.Promoted
}

// DeploymentView is the API representation of a deployment.
type DeploymentView struct {
	ID         string
	Job        string
	Version    uint64
	Before     uint64 `json:",omitempty"`
	Automatic  bool   `json:",omitempty"`
	Status     DeploymentStatus
	Reason     string `json:",omitempty"` // reason for the status, or what a running deployment is waiting for
	By         string
	RevertedTo uint64           `json:",omitempty"`
	Tasks      []DeploymentTask // current progress, or final progress if the deployment has ended
	Deadline   time.Time        // progress deadline, after which the deployment fails; zero once it has ended
	CreatedAt  time.Time
	ModifiedAt time.Time
	CreateIndex,
	ModifyIndex uint64
}

// View returns the representation of the deployment used by the HTTP API and the CLI. Pass wording.Reason as render.
func (d *Deployment) View(text IDText, render func(Reason) string) *DeploymentView {
	return &DeploymentView{
		ID: text.Format(d.ID), Job: d.Job, Version: d.Version, Before: d.Before, Automatic: d.Automatic,
		Status: d.Status, Reason: render(d.Reason),
		By: d.By, RevertedTo: d.RevertedTo, Tasks: d.Tasks, CreatedAt: d.CreatedAt, ModifiedAt: d.ModifiedAt,
		CreateIndex: d.CreateIndex, ModifyIndex: d.ModifyIndex,
	}
}

// Values of DeploymentAction.Action.
const (
	DeploymentPause = "pause" // pause a running deployment
	// Resume a paused deployment, or retry a failed one if its job version is still current.
	DeploymentResume  = "resume"
	DeploymentPromote = "promote" // accept the canaries and update the other instances
	DeploymentFail    = "fail"    // fail the deployment; with auto_revert, also revert to the last stable version
)

// Steps the leader takes to advance an active deployment.
const (
	StepProgress = "progress" // record progress
	StepExtend   = "extend"   // start the deadlines again, because a node's outage holds the deployment up
	StepPromote  = "promote"  // promote healthy canaries, for jobs with auto_promote
	StepRelease  = "release"  // start a task's release step
	StepSucceed  = "succeed"
	StepFail     = "fail"
)

// DeploymentAction is a user's request to change a deployment.
type DeploymentAction struct {
	Action string // required; DeploymentPause, DeploymentResume, DeploymentPromote or DeploymentFail
	Reason string `json:",omitempty"` // Reason is stored with the deployment. It is limited to MaxStatusMessage bytes.
}

// Deployments is the API for querying and managing deployments. A deployment can be specified by ID, unique ID prefix,
// or job name. A job name refers to that job's latest deployment.
type Deployments interface {
	// ListDeployments lists deployments, newest first. Query.Prefix filters by job name.
	ListDeployments(ctx context.Context, q Query) ([]*DeploymentView, ReadMeta, error)
	Deployment(ctx context.Context, id string, q Query) (*DeploymentView, ReadMeta, error)
	// ChangeDeployment applies the given action and returns the updated deployment. It returns CodeConflict if the
	// action is not allowed in the deployment's current state, such as promoting when there are no healthy canaries.
	ChangeDeployment(ctx context.Context, id string, o DeploymentAction, w WriteMeta) (*DeploymentView, error)
}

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
