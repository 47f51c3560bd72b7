package api

import (
	"context"
	"time"
)

// DeploymentStatus is the status of a deployment.
type DeploymentStatus string

const (
	DeploymentRunning    DeploymentStatus = "running"    // in progress
	DeploymentPaused     DeploymentStatus = "paused"     // paused by a user, for at most MaxDeploymentWait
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
	// Early is set once the task's instances have all been replaced in pairs. The deployment then watches them for as
	// long as replacing one at a time would have taken.
	Early bool `json:",omitempty"`
	// Release is the one-off job that the deployment has started for the task's release step, if any.
	Release string `json:",omitempty"`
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

// Values of DeploymentAction.Action.
const (
	DeploymentPause = "pause" // pause a running deployment
	// Resume a paused deployment, or retry a failed one if its job version is still current.
	DeploymentResume  = "resume"
	DeploymentPromote = "promote" // accept the canaries and update the other instances
	DeploymentFail    = "fail"    // fail the deployment; the job may then go back, see Update.AutoRevert
)

// DeploymentAction is a user's request to change a deployment.
type DeploymentAction struct {
	Action string // required; DeploymentPause, DeploymentResume, DeploymentPromote or DeploymentFail
	Reason string `json:",omitempty"` // Reason is stored with the deployment. It is limited to MaxStatusMessage bytes.
}

// Deployments is the API for querying and managing deployments. A deployment can be specified by ID, unique ID prefix,
// or job name. A job name refers to that job's latest deployment.
type Deployments interface {
	ListDeployments(ctx context.Context, q Query) ([]*DeploymentView, ReadMeta, error)
	Deployment(ctx context.Context, id string, q Query) (*DeploymentView, ReadMeta, error)
	ChangeDeployment(ctx context.Context, id string, o DeploymentAction, w WriteMeta) (*DeploymentView, error)
}

// MaxDeploymentWait is how long a deployment can be paused or awaiting promotion before it fails. This keeps forgotten
// deployments from staying active forever.
const MaxDeploymentWait = 24 * time.Hour
