package api

import "context"

// DryRuns predicts and explains scheduling decisions. It runs the real scheduler on a copy of the current state and
// writes nothing.
type DryRuns interface {
	// PlanJobs returns what would change if the submission were registered.
	PlanJobs(ctx context.Context, s Submission) (*Forecast, error)
	// ExplainJob returns where the job's instances run and why. For each node, it also returns whether the node could
	// run another instance.
	ExplainJob(ctx context.Context, name string) (*JobDiagnosis, error)
	// Simulate returns how the cluster would change in a hypothetical situation. It ignores all query options except
	// Stale.
	Simulate(ctx context.Context, r SimulationRequest, q Query) (*Simulation, ReadMeta, error)
}

// Forecast predicts the effects of a submission.
type Forecast struct {
	Jobs []JobForecast // in file order
	// CheckIndex can be sent as Submission.CheckIndex. The submission then fails if a job has changed in the meantime.
	CheckIndex uint64
	Index      uint64 // Raft index of the state that the forecast is based on
}

// Changes reports whether the submission would change anything.
func (f *Forecast) Changes() bool {
	for i := range f.Jobs {
		if f.Jobs[i].Changed {
			return true
		}
	}
	return false
}

// JobForecast predicts the effects on one job.
type JobForecast struct {
	Name        string
	Version     uint64 // the version that the job would get
	ModifyIndex uint64 // current modify index; 0 if the job does not exist
	Changed     bool   // false if the submitted job equals the current version
	Starts      bool   `json:",omitempty"` // the job is stopped and would start again
	Diff        *Diff
	Tasks       []TaskForecast `json:",omitempty"` // sorted by name, including removed tasks
	Message     Reason         `json:",omitempty"` // other notes from the scheduler
}

// Effects that a change can have on a task's running instances.
const (
	EffectNone        = "none"        // not affected
	EffectCreate      = "create"      // the task is new
	EffectInPlace     = "in-place"    // updated without a restart
	EffectDestructive = "destructive" // replaced
	EffectRemove      = "remove"      // stopped
)

// TaskForecast predicts the instances of one task after the deployment has finished.
type TaskForecast struct {
	Task        string
	Effect      string
	Wanted      int
	Keep        int          // instances that do not change
	InPlace     int          // instances that are updated without a restart
	Place       int          // new instances
	Replace     int          // instances that are replaced
	Stop        int          // instances that are stopped and not replaced
	RollOut     string       `json:",omitempty"` // human-readable description of the update strategy
	Gap         *Gap         `json:",omitempty"` // nil if the update interrupts no instance
	Stuck       bool         `json:",omitempty"` // the update would not finish; Explanation says why
	Nodes       []NodeCount  `json:",omitempty"` // where new instances and replacements would run
	Explanation *Explanation `json:",omitempty"` // why some instances would not fit
}

// Gap predicts that an update stops instances before their replacements are running.
type Gap struct {
	Instances int // highest number of instances that are down at the same time
	Reason    Reason
}

// NodeCount is the number of instances that a node would get.
type NodeCount struct {
	Node  string // node name
	Count int
}
