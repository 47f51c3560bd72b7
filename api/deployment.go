package api

import (
	"context"
	"time"
)

// DeploymentStatus is the status of a deployment.
type DeploymentStatus string

const (
	DeploymentRunning    DeploymentStatus = "running"    // in progress
	DeploymentPaused     DeploymentStatus = "paused"     // paused by a user, for at most MaxHold
	DeploymentSuccessful DeploymentStatus = "successful" // all instances run the new version and have become healthy
	DeploymentFailed     DeploymentStatus = "failed"     // missed a deadline, or was failed manually
	DeploymentReverted   DeploymentStatus = "reverted"   // failed, and the job was reverted to its last stable version
	DeploymentCancelled  DeploymentStatus = "cancelled"  // the job was stopped or updated again
)

// Active reports whether the deployment is running or paused. A job has at most one active deployment, and it belongs
// to the current version.
func (s DeploymentStatus) Active() bool { return s == DeploymentRunning || s == DeploymentPaused }

// MaxHold is how long a deployment can stay paused or wait for promotion. After that, it fails, so that a forgotten
// deployment does not stay open forever.
const MaxHold = 24 * time.Hour

// KeptDeployments is the maximum number of deployments that are kept for a job.
const KeptDeployments = 10

// Deployment rolls out one version of a service job. Stored deployments are immutable: to change one, store a new copy.
type Deployment struct {
	ID         ID
	Job        string
	Version    uint64
	Before     uint64 `json:",omitempty"` // the version that it replaces; 0 if the job is new or was stopped
	Automatic  bool   `json:",omitempty"` // this is an automatic revert; if it fails, the job is not reverted again
	Status     DeploymentStatus
	Reason     Reason           `json:",omitempty"` // reason for the current status
	By         string           // user or leader loop that last changed it
	RevertedTo uint64           `json:",omitempty"` // version that the job was reverted to after the deployment failed
	Healthy    int              `json:",omitempty"` // highest number of healthy instances so far
	Tasks      []DeploymentTask // sorted by name
	Since      time.Time        // when it was started or last resumed; the earliest start of any deadline
	ProgressAt time.Time        // when the deployment last made progress
	CreatedAt  time.Time        // all timestamps use the leader's clock
	ModifiedAt time.Time
	CreateIndex,
	ModifyIndex uint64
}

// DeploymentTask is the progress of a deployment for one task.
type DeploymentTask struct {
	Task      string
	Canaries  int  `json:",omitempty"` // number of canaries to start first
	Promoted  bool `json:",omitempty"` // the canaries have been promoted
	Desired   int  // total number of instances
	Placed    int  // instances that run the new version
	Healthy   int  // placed instances that are healthy
	Unhealthy int  // new instances that failed or did not become healthy in time
	// Unproven is set if the task was scaled to 0 before an instance became healthy. The version is then not marked as
	// stable.
	Unproven bool `json:",omitempty"`
}

// Task returns the progress of a task, or nil if the deployment does not include it.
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
	return NewReason(ReasonDeployment, d.Version, change)
}

// OnHold reports whether the task must not be updated further: its canaries have not been promoted, or the deployment
// is paused or has failed. It returns false for a nil deployment.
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
	Deadline   time.Time        // when the deployment fails if there is no progress; zero if it has ended
	CreatedAt  time.Time
	ModifiedAt time.Time
	CreateIndex,
	ModifyIndex uint64
}

// View converts the deployment for the HTTP API and the CLI.
func (d *Deployment) View(text IDText) *DeploymentView {
	return &DeploymentView{
		ID: text.Format(d.ID), Job: d.Job, Version: d.Version, Before: d.Before, Automatic: d.Automatic,
		Status: d.Status, Reason: d.Reason,
		By: d.By, RevertedTo: d.RevertedTo, Tasks: d.Tasks, CreatedAt: d.CreatedAt, ModifiedAt: d.ModifiedAt,
		CreateIndex: d.CreateIndex, ModifyIndex: d.ModifyIndex,
	}
}

// Actions that users can request for a deployment.
const (
	DeploymentPause   = "pause"   // pause a running deployment
	DeploymentResume  = "resume"  // resume a paused deployment, or retry a failed one of the current version
	DeploymentPromote = "promote" // accept the canaries and update the other instances
	DeploymentFail    = "fail"    // fail the deployment; with auto_revert, also revert to the last stable version
)

// Steps by which the leader advances an active deployment.
const (
	StepProgress = "progress" // record progress
	StepPromote  = "promote"  // promote healthy canaries, for jobs with auto_promote
	StepSucceed  = "succeed"
	StepFail     = "fail"
)

// DeploymentAction is a user's request to change a deployment.
type DeploymentAction struct {
	Action string // DeploymentPause, DeploymentResume, DeploymentPromote or DeploymentFail
	Reason string `json:",omitempty"` // stored with the deployment; at most MaxStatusMessage bytes
}

// Deployments is the API for querying and managing deployments. A deployment is selected by its ID, a unique prefix of
// the ID, or the name of its job. The name selects the job's newest deployment.
type Deployments interface {
	// ListDeployments returns the newest deployments first. Query.Prefix applies to job names.
	ListDeployments(ctx context.Context, q Query) ([]*DeploymentView, ReadMeta, error)
	Deployment(ctx context.Context, id string, q Query) (*DeploymentView, ReadMeta, error)
	// SteerDeployment performs an action and returns the changed deployment. It returns CodeConflict if the
	// deployment's status does not allow the action, for example if there are no healthy canaries to promote.
	SteerDeployment(ctx context.Context, id string, o DeploymentAction, w WriteMeta) (*DeploymentView, error)
}
