package api

import "time"

// EvaluationStatus is the status of an evaluation.
type EvaluationStatus string

const (
	EvalPending EvaluationStatus = "pending" // waiting for the scheduler
	// Some instances could not be placed. The evaluation is retried when capacity becomes available.
	EvalBlocked EvaluationStatus = "blocked"
	// The evaluation will be retried at WakeAt, for example to reschedule a failed instance.
	EvalWaiting    EvaluationStatus = "waiting"
	EvalComplete   EvaluationStatus = "complete"   // all instances are placed
	EvalSuperseded EvaluationStatus = "superseded" // replaced by a newer evaluation of the job
	EvalFailed     EvaluationStatus = "failed"     // the scheduler failed; see Message for details
)

// Open reports whether the evaluation is still open. A job has at most one open evaluation.
func (s EvaluationStatus) Open() bool {
	return s == EvalPending || s == EvalBlocked || s == EvalWaiting
}

// Values of Evaluation.Cause and EvaluationView.Cause.
const (
	CauseRegister   = "job-register"
	CauseStop       = "job-stop"
	CauseAllocStop  = "alloc-stop"
	CauseNodeDown   = "node-down"
	CauseNodeUp     = "node-up"
	CauseReconnect  = "node-return" // a disconnected node reconnected
	CauseDrain      = "node-drain"  // a drain started or was canceled
	CauseRebalance  = "rebalance"   // an instance must move to a better node, or its move was canceled
	CauseAllocEnded = "alloc-ended" // an instance exited or was lost
	CauseUpdate     = "update"      // a rolling update is ready to replace more instances
	CauseRevert     = "job-revert"  // the job was reverted to an older version
	CauseScale      = "job-scale"   // a task's count changed
	CauseRestart    = "job-restart" // a user restarted instances
	CauseSecret     = "secret-change"
	CauseDeployment = "deployment"  // a deployment was promoted, paused, resumed or failed
	CausePreempted  = "preempted"   // instances were preempted by a higher-priority job
	CauseVolumeMove = "volume-move" // instances were stopped because their volume is moving to another node
	CauseRelease    = "release"     // a volume that instances were bound to was released or deleted
	CauseOneOff     = "one-off"     // a release step has succeeded, or a one-off job needs an instance's volumes
	CauseLaunch     = "launch"      // the job was launched by a periodic or parameterized parent
	CauseRestore    = "restore"     // a snapshot was restored
	CauseDenied     = "denied"      // a registry has denied a node the image of an instance
)

// Evaluation is a request for the scheduler to evaluate a job. Evaluations are persisted in the state store.
type Evaluation struct {
	ID           ID
	Job          string
	Type         JobType
	Priority     int
	Cause        string
	Node         string `json:",omitempty"` // node that triggered the evaluation
	By           string `json:",omitempty"` // user who triggered the evaluation
	Stop         []ID   `json:",omitempty"` // allocations that a user asked to stop and replace
	Status       EvaluationStatus
	Message      Reason        `json:",omitempty"`
	JobVersion   uint64        // job version that was last evaluated
	Placed       int           // number of committed placements
	Stopped      int           // number of committed stops
	Explanations []Explanation `json:",omitempty"` // one per task with missing instances
	Reservations []Reservation `json:",omitempty"` // capacity that stays reserved for the job while it is blocked
	SeenIndex    uint64        // state index that the latest plan was based on
	Rejections   int           // number of consecutive fully rejected plans
	WakeAt       time.Time     `json:",omitzero"` // when to evaluate the job again even if nothing has changed
	// RejectedIndex is the log index at which a plan for this evaluation was last rejected, in whole or in part. A plan
	// based on older state cannot close the evaluation.
	RejectedIndex uint64    `json:",omitempty"`
	At            time.Time // creation time, according to the leader's clock
	ModifiedAt    time.Time
	CreateIndex   uint64 // Raft index at which it was created
	ModifyIndex   uint64 // Raft index of the latest change
}

// NumReserved returns the number of instances that have capacity reserved. Lower-priority jobs cannot use reserved
// capacity.
func (e *Evaluation) NumReserved() int {
	if e.Status != EvalBlocked {
		return 0
	}
	return len(e.Reservations)
}

// EvaluationView is the API representation of an evaluation.
type EvaluationView struct {
	ID           string
	Job          string
	Type         JobType // empty if the request changed nothing
	Priority     int
	Cause        string // empty if the request changed nothing
	Node         string `json:",omitempty"`
	By           string `json:",omitempty"` // user who triggered the evaluation
	Status       EvaluationStatus
	Message      string `json:",omitempty"`
	JobVersion   uint64
	Placed       int
	Stopped      int
	Explanations []Explanation `json:",omitempty"`
	WakeAt       time.Time     `json:",omitzero"` // when the job will be reevaluated even if nothing has changed
	At           time.Time
	ModifiedAt   time.Time
	CreateIndex  uint64 // Raft index at which it was created
	ModifyIndex  uint64 // Raft index of the latest change
}

// Reservation holds capacity on a node for a blocked job until enough has been freed to place an instance.
// Lower-priority jobs cannot use the reserved capacity.
type Reservation struct {
	Node      string // node ID
	Resources Resources
}
