package api

import "time"

// MaxExplained is the maximum number of instances that a diagnosis lists per task. Instances that are not running come
// first.
const MaxExplained = 100

// JobDiagnosis explains why a job's instances were placed where they are, or why they are not running. It reflects the
// current state of the nodes, not their state at placement time.
type JobDiagnosis struct {
	Job        string
	Summary    JobSummary
	MadeAt     time.Time       // when the current version was submitted
	MadeBy     string          `json:",omitempty"`
	MadeFrom   string          `json:",omitempty"` // file name, or the reason for a revert
	Deployment *DeploymentView `json:",omitempty"` // deployment of the current version, if any
	Evaluation *EvaluationView `json:",omitempty"` // most recent evaluation
	Tasks      []TaskDiagnosis `json:",omitempty"` // sorted by name; empty if the job is stopped
	Index      uint64
	Warnings   []Problem `json:",omitempty"` // problems with the nodes that run the job
}

// TaskDiagnosis is the per-task section of a JobDiagnosis.
type TaskDiagnosis struct {
	Task      string
	Wanted    int             // desired number of instances
	Algorithm string          // scheduling algorithm; "" if the task runs on every node
	Filters   []Filter        // filters in evaluation order
	Nodes     []NodeDiagnosis // sorted by ID
	// Nearest is the index in Nodes of the node that comes closest to meeting the task's requirements. It is -1 if some
	// node already meets them or there are no nodes.
	Nearest   int
	Limit     string           `json:",omitempty"` // description of which nodes have the task's volumes
	Advice    string           `json:",omitempty"` // how to create, move or release these volumes
	RawAdvice Reason           `json:"-"`          // the codes that Advice is rendered from
	Instances []InstanceReason `json:",omitempty"`
	More      int              `json:",omitempty"` // number of instances that are not listed
}

// NodeDiagnosis shows whether a node could run another instance of a task.
type NodeDiagnosis struct {
	ID, Name  string
	Instances int             // number of instances of the task on the node
	Failures  []FilterFailure `json:",omitempty"` // all filters that reject the node
	Score     *Score          `json:",omitempty"` // nil if a filter rejects the node
	Remedy    string          `json:",omitempty"` // change needed before the node can run an instance
}

// Score measures how suitable a node is for a new instance. Higher is better. Scores from different algorithms are not
// comparable.
type Score struct {
	Total     float64 // the node's score
	Algorithm float64 // the algorithm's part of the score
	Affinity  float64 `json:",omitempty"` // the affinities' part of the score
	Spread    float64 `json:",omitempty"` // the spreads' part of the score; never positive
}

// InstanceReason explains why an instance was placed, including what triggered its evaluation. Reasons are reported
// both for live instances and for failed instances that have not been replaced.
type InstanceReason struct {
	Name       string
	Allocation string
	Node       string // node name
	JobVersion uint64
	Desired    Desired
	Phase      Phase
	At         time.Time // when the instance was placed
	Evaluation string    // ID of the evaluation that placed it
	Cause      string    `json:",omitempty"` // evaluation trigger; empty if the evaluation was garbage collected
	CauseNode  string    `json:",omitempty"` // name of the node that triggered the evaluation
	CauseText  string    `json:",omitempty"` // human-readable details of the cause
	Replaces   string    `json:",omitempty"` // ID of the allocation that this one replaced
	Message    string    `json:",omitempty"` // latest status message, if the instance is not running
}
