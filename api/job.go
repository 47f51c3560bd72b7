package api

import "time"

// JobType determines where a job's instances run and when they are finished.
type JobType string

const (
	JobService  JobType = "service"  // runs until it is stopped; any exit is a failure, even with exit code 0
	JobBatch    JobType = "batch"    // runs to completion; exit code 0 completes an instance
	JobSystem   JobType = "system"   // like service, with one instance on every suitable node
	JobSysbatch JobType = "sysbatch" // like batch, with one instance on every suitable node
)

// Completes reports whether instances run to completion. An instance that exits with code 0 has completed and is not
// replaced.
func (t JobType) Completes() bool { return t == JobBatch || t == JobSysbatch }

// EveryNode reports whether each task runs one instance on every suitable node, including nodes that join later,
// instead of a fixed number of instances. Each instance number then belongs to one node for as long as the node exists.
func (t JobType) EveryNode() bool { return t == JobSystem || t == JobSysbatch }

// Scheduling algorithms, for the scheduler key of a job and of the server configuration.
const (
	AlgorithmBinpack    = "binpack"
	AlgorithmSpread     = "spread"
	AlgorithmEPVM       = "epvm"
	AlgorithmGreedy     = "greedy"
	AlgorithmRoundRobin = "roundrobin"
)

// Algorithms lists the scheduling algorithms, with the default first.
func Algorithms() []string {
	return []string{AlgorithmBinpack, AlgorithmSpread, AlgorithmEPVM, AlgorithmGreedy, AlgorithmRoundRobin}
}

// Limits on a job. They are high enough for real jobs, and low enough to protect the servers.
const (
	MaxSourceBytes     = 1 << 20 // HCL source or JSON body of a submission
	MaxTaskInstances   = 100_000 // maximum count of a task
	MaxJobTasks        = 256     // maximum number of tasks in a job
	MaxNameLength      = 63      // job, task and port names must be DNS labels
	MinPriority        = 1
	MaxPriority        = 100
	MinDynamicPort     = 20000 // first dynamic host port
	MaxDynamicPort     = 32000 // last dynamic host port
	MaxExplanationSize = 4 << 10
	MinMemory          = 6 // in MiB; Docker does not accept less
)

// Job is one version of a job. Stored jobs are immutable. Users set the first group of fields. The servers fill in the
// rest when the job is registered.
type Job struct {
	Name        string
	Type        JobType
	Datacenters []string // empty means all datacenters
	Priority    int
	Meta        map[string]string `json:",omitempty"`
	Scheduler   string            `json:",omitempty"` // scheduling algorithm; empty uses the server default
	Periodic    *Periodic         `json:",omitempty"` // nil unless the job runs on a schedule
	Tasks       []*Task           // sorted by name

	Parameterized *Parameterized `json:",omitempty"` // nil unless the job runs on dispatch

	Version           uint64      // increases by one with each change, even after a purge
	Stopped           bool        // all instances must stop
	SkipShutdownDelay bool        `json:",omitempty"` // stop instances without waiting for ShutdownDelay
	SubmittedAt       time.Time   // by the leader's clock
	SubmittedBy       string      `json:",omitempty"` // the user who submitted this version; "" if unknown
	Origin            Reason      `json:",omitempty"` // what created this version, if it was not submitted
	StoppedBy         string      `json:",omitempty"` // the user who stopped the job; "" if unknown
	Parent            string      `json:",omitempty"` // the job that launched this one
	Dispatched        *Dispatched `json:",omitempty"` // the request that launched the job; nil if there was none
	Launched          *Launched   `json:",omitempty"` // latest launch of a periodic job in this version
	Scaled            *Scaling    `json:",omitempty"` // latest change of a task's count in this version
	Restarted         *Restarted  `json:",omitempty"` // instances to replace even though their task has not changed
	Stable            bool        `json:",omitempty"` // its deployment succeeded, so auto_revert can return to it
	Tags              []string    `json:",omitempty"` // sorted; a version with tags is always kept
	Source            *Source     `json:",omitempty"` // nil if the job was submitted as JSON
	CreateIndex       uint64
	ModifyIndex       uint64 // only updated when the job is changed, scaled or stopped
}

// Task returns the task with this name, or nil.
func (j *Job) Task(name string) *Task {
	for _, t := range j.Tasks {
		if t.Name == name {
			return t
		}
	}
	return nil
}

// Slots returns how many instances a task can have: its count, or MaxTaskInstances if it runs on every node.
func (j *Job) Slots(t *Task) int {
	if j.Type.EveryNode() {
		return MaxTaskInstances
	}
	return t.Count
}

// Bare reports whether the job consists of one task with the same name as the job.
func (j *Job) Bare() bool { return len(j.Tasks) == 1 && j.Tasks[0].Name == j.Name }

// Provenance returns the origin of this version: the name of its task file, or what created it from an older version.
// It is empty for a job that was submitted as JSON.
func (j *Job) Provenance() Reason {
	if j.Origin == "" && j.Source != nil {
		return TextReason(j.Source.FileName)
	}
	return j.Origin
}

// Source is the task file of a job version. It does not contain the values of sensitive variables.
type Source struct {
	FileName  string
	HCL       string
	Variables map[string]string `json:",omitempty"`
}

// JobSummary is an entry in a list of jobs.
type JobSummary struct {
	Name        string
	Parent      string `json:",omitempty"` // the job that launched this one
	Type        JobType
	Priority    int
	Version     uint64
	Status      string // one of the statuses below
	Stopped     bool
	Desired     int // desired number of instances of all tasks
	Counts      PhaseCounts
	Healthy     int // healthy running instances
	SubmittedAt time.Time
	CreateIndex uint64
	ModifyIndex uint64
}

// PhaseCounts counts a job's instances by phase. Queued is the number of instances that are not placed.
type PhaseCounts struct {
	Queued, Pending, Preparing, Running, Complete, Failed, Lost int
}

// JobStatus contains everything that `task status NAME` shows.
type JobStatus struct {
	Job         *Job
	Summary     JobSummary
	Allocations []*Allocation   // sorted by task and instance number, newest first
	Evaluation  *Evaluation     // most recent evaluation
	Deployment  *DeploymentView `json:",omitempty"` // deployment of the current version
	Launches    *LaunchStatus   `json:",omitempty"` // only set for periodic and parameterized jobs
}
