package api

import (
	"fmt"
	"time"

	"cube/api/reason"
)

// JobType determines where a job's instances run and when they are considered complete.
type JobType string

const (
	// Service instances run until they are stopped. Any other exit is a failure, even if the exit code is 0.
	JobService JobType = "service"
	// Batch instances run to completion. An instance is complete when it exits with code 0.
	JobBatch    JobType = "batch"
	JobSystem   JobType = "system"   // System jobs are like services, but run one instance on every suitable node.
	JobSysbatch JobType = "sysbatch" // Sysbatch jobs are like batch jobs, but run one instance on every suitable node.
)

// Completes reports whether instances run to completion. An instance that exits with code 0 has completed and is not
// replaced.
func (t JobType) Completes() bool { return t == JobBatch || t == JobSysbatch }

// EveryNode reports whether each task runs one instance on every suitable node, including nodes that join later, rather
// than a fixed count. For such jobs, each instance number is tied to a node for that node's lifetime.
func (t JobType) EveryNode() bool { return t == JobSystem || t == JobSysbatch }

// Scheduling algorithms: the values of Job.Scheduler, and of the same setting of the cluster.
const (
	AlgorithmBinpack    = "binpack"
	AlgorithmSpread     = "spread"
	AlgorithmEPVM       = "epvm"
	AlgorithmGreedy     = "greedy"
	AlgorithmRoundRobin = "roundrobin"

	// DefaultAlgorithm spreads the load, because packing saves nothing on machines that are paid for anyway.
	DefaultAlgorithm = AlgorithmSpread
)

// Algorithms lists the scheduling algorithms, with the default first.
func Algorithms() []string {
	return []string{AlgorithmSpread, AlgorithmBinpack, AlgorithmEPVM, AlgorithmGreedy, AlgorithmRoundRobin}
}

// Job is one version of a job. Stored jobs are immutable. Users set the first group of fields. The servers fill in the
// rest when the job is registered.
type Job struct {
	Name        string            // required; includes the namespace, as in shop:web, except in the default namespace
	Type        JobType           // defaults to JobService
	Datacenters []string          // empty means all datacenters
	Priority    int               // from MinPriority to MaxPriority; defaults to DefaultPriority
	Meta        map[string]string `json:",omitempty"`
	Scheduler   string            `json:",omitempty"` // scheduling algorithm; empty uses the server default
	Periodic    *Periodic         `json:",omitempty"` // nil unless the job runs on a schedule
	Tasks       []*Task           // required; sorted by name; never empty

	Parameterized *Parameterized `json:",omitempty"` // nil unless the job runs on dispatch
	Failover      *Failover      `json:",omitempty"` // nil unless Cube may recover the job's volumes by itself

	Together bool `json:",omitempty"` // all instances run on one node, and share networks
	// AutoVolumes gives each VOLUME that a task doesn't declare a volume with PerInstance, as Compose does. Without
	// Together, each port that an image EXPOSEs is also opened to the job's own tasks. It marks a Compose project.
	AutoVolumes bool `json:",omitempty"`

	Version           uint64      // Version is incremented on every change. Purging the job does not reset it.
	Stopped           bool        // whether the job has been stopped, in which case all of its instances must stop
	SkipShutdownDelay bool        `json:",omitempty"` // stop instances without waiting for ShutdownDelay
	SubmittedAt       time.Time   // submission time, according to the leader's clock
	SubmittedBy       string      `json:",omitempty"` // the user who submitted this version; "" if unknown
	Origin            Reason      `json:",omitempty"` // how this version was created, if it wasn't submitted
	StoppedBy         string      `json:",omitempty"` // the user who stopped the job; "" if unknown
	Parent            string      `json:",omitempty"` // the job that launched this one
	Dispatched        *Dispatched `json:",omitempty"` // the request that launched the job; nil if there was none
	Launched          *Launched   `json:",omitempty"` // most recent periodic launch for this version
	Scaled            *Scaling    `json:",omitempty"` // most recent scaling operation for this version
	Restarted         *Restarted  `json:",omitempty"` // instances to replace even though their task has not changed
	OneOff            *OneOff     `json:",omitempty"` // nil unless the job is a release step or a console
	Run               RunState    `json:",omitzero"`  // only for a run of a parameterized or periodic job
	// Scheduled is set for a run of a periodic job, also if a user has dispatched it.
	Scheduled bool `json:",omitempty"`
	// SubmitIndex is the Raft index at which this version was created. The versions of one run share it.
	SubmitIndex uint64 `json:",omitempty"`
	// Replaces is the version before this one, not counting restarts. It is 0 if this version created the job.
	Replaces uint64 `json:",omitempty"`
	// DeletedResults is the highest Raft index at which one of the job's deleted runs had finished.
	DeletedResults uint64 `json:",omitempty"`
	// Set is the Submission.Set that the job was last submitted with, qualified by that submission's namespace.
	// Reverts and restarts keep it.
	Set string `json:",omitempty"`
	// File is the Submission.Directory and the name of the file that the job last came from. It is kept like Set.
	File string `json:",omitempty"`
	// Repository is the last Submission.Repository that was not empty. It is kept like Set. Another repository needs
	// consent to take over the job's data.
	Repository string `json:",omitempty"`
	// Unreleased lists the tasks whose release step has yet to succeed for this version.
	Unreleased []string `json:",omitempty"`
	// ReleasedAt is when one of those steps last succeeded. It is zero if the version has run none.
	ReleasedAt time.Time `json:",omitzero"`
	// Holds lists the tasks that wait for the release step of another task.
	Holds []ReleaseHold `json:",omitempty"`
	// KeptCounts has the counts that tasks keep while they wait for a release step, by task, if their Count differs.
	KeptCounts map[string]int `json:",omitempty"`
	// NoRevertTo lists the earlier versions that the user who submitted this version could not run without another
	// permission or consent. A failed deployment is never reverted to them.
	NoRevertTo []uint64 `json:",omitempty"`
	// DataPasswords lists the secrets that were the passwords of the job's databases when it was submitted. No revert
	// takes their values back.
	DataPasswords []string `json:",omitempty"`
	// Databases lists the tasks and sidecars that were taken for databases when the job was submitted. See
	// MarkDatabases and ContainerName.
	Databases []string `json:",omitempty"`
	// Callees lists the tasks that other tasks seem to call while they serve a visitor; see FindCallees.
	Callees []string `json:",omitempty"`
	// DataImages has an entry for each container with data that has been healthy. Only the current version's is up to
	// date.
	DataImages map[string]DataImage `json:",omitempty"`
	// NoHost is set if this version's submitter lacked CapHost. In that case, the job can only use volumes
	// created through the API, even if a node later configures a host volume with the same name. It also limits
	// the job's registries and labels, and keeps it from the nodes' own images; see NodeAccess.AllowsImage.
	NoHost bool `json:",omitempty"`
	// Stable is true if this version was deployed successfully, which allows auto_revert to roll back to it.
	Stable      bool     `json:",omitempty"`
	Tags        []string `json:",omitempty"` // Tags is sorted. Tagged versions are never garbage collected.
	Source      *Source  `json:",omitempty"` // nil if the job was submitted as JSON, or with other namespaces
	CreateIndex uint64   // Raft index at which it was created
	ModifyIndex uint64   // ModifyIndex only advances when the job is changed, scaled or stopped.
}

// Task returns the task with the given name, or nil if there is none.
func (j *Job) Task(name string) *Task {
	for _, t := range j.Tasks {
		if t.Name == name {
			return t
		}
	}
	return nil
}

// IsCompose reports whether the job is a Compose project, and so has Compose's rules for ports, local images, shared
// volumes and consoles. A project stays one when its Compose file is converted, so advice must suit both kinds of file.
//
// The key auto_volumes is documented to select all of these rules, so one stored field serves both. Code that is about
// the volumes reads AutoVolumes, and all other code asks here.
func (j *Job) IsCompose() bool { return j.AutoVolumes }

// MetaProjectJob is the key in Job.Meta by which the job of a scheduled service names that of its Compose project.
const MetaProjectJob = "compose_job"

// ProjectJob returns the job of the Compose project in which j is a scheduled service, or "". Its runs and consoles
// have the same. j may be nil.
func (j *Job) ProjectJob() string {
	if j == nil || !j.IsCompose() || CheckName(j.Meta[MetaProjectJob]) != nil {
		return ""
	}
	return QualifiedName(j.Namespace(), j.Meta[MetaProjectJob])
}

// Slots returns the maximum number of instances of t: its CountOf, or MaxTaskInstances if the job runs on every node.
func (j *Job) Slots(t *Task) int {
	if j.Type.EveryNode() {
		return MaxTaskInstances
	}
	return j.CountOf(t)
}

// CountOf returns how many instances t should have now. That is its Count, except while it waits for a release step.
func (j *Job) CountOf(t *Task) int {
	if kept, ok := j.KeptCounts[t.Name]; ok {
		return kept
	}
	return t.Count
}

// Bare reports whether the job consists of one task with the same name as the job.
func (j *Job) Bare() bool { return len(j.Tasks) == 1 && j.Tasks[0].Name == ShortName(j.Name) }

// Provenance returns where this version came from: either the task file name or the operation that derived it from an
// earlier version. The result is empty for jobs submitted as JSON.
func (j *Job) Provenance() Reason {
	if j.Origin == "" && j.Source != nil {
		return reason.FromText(j.Source.FileName)
	}
	return j.Origin
}

// Attribution names this version, who made it and from what, as in "version 4 from alice (commit 1a2b3c4)".
func (j *Job) Attribution() string {
	text := fmt.Sprintf("version %d", j.Version)
	if j.SubmittedBy != "" {
		text += " from " + j.SubmittedBy
	}
	if j.Origin == "" && j.Commit() != nil {
		text += fmt.Sprintf(" (commit %.7s)", j.Commit().Hash)
	}
	return text
}

// Commit returns the commit that this version was submitted from, or nil if none is known.
func (j *Job) Commit() *Commit {
	if j.Source == nil {
		return nil
	}
	return j.Source.Commit
}

// Source holds the task file from which a job version was created. The values of sensitive variables are omitted.
type Source struct {
	FileName  string
	HCL       string            // empty if a revert has mixed two versions
	Variables map[string]string `json:",omitempty"`
	Builds    []Build           `json:",omitempty"` // the build blocks of this job's tasks
	EnvFiles  []EnvFile         `json:",omitempty"` // in the order in which they override each other
	Commit    *Commit           `json:",omitempty"` // nil unless the file was in a Git repository
}

// EnvFile records which variables a task got from one of its env files. A later submission that lacks the file keeps
// their values.
type EnvFile struct {
	Task, Path string
	Keys       []string `json:",omitempty"` // sorted; without those that env or a later file overrides
	// Missing is set if the file was not submitted, so that its values come from the previous version.
	Missing bool `json:",omitempty"`
	// Optional is set if the file need not exist: .env outside the default namespace, and a file such as .env.staging.
	Optional bool `json:",omitempty"`
}

// Job limits. They are high enough for real workloads but low enough to protect the servers.
const (
	MaxSourceBytes     = 1 << 20 // maximum size of a submission's HCL source or JSON body
	MaxTaskInstances   = 100_000 // maximum number of instances per task
	MaxJobTasks        = 256     // maximum number of tasks in a job
	MaxNameLength      = 63      // job, task and port names must be DNS labels
	MaxJobRoutes       = 300     // routes and exposed ports per job; every edge node stores all of them
	MinPriority        = 1
	MaxPriority        = 100
	MaxExplanationSize = 4 << 10
	MinMemory          = 6 // Docker requires at least 6 MiB.
)

// Limits for individual values. They are far higher than any real job needs.
const (
	maxText       = 4 << 10  // length of a command or path
	maxValue      = 64 << 10 // length of an argument, or of an environment variable's value
	maxKey        = 256
	maxEntries    = 1024 // number of entries in a map or list
	maxImageName  = 512
	maxResource   = 1 << 31 // in thousandths of a core or MiB
	maxTimeout    = 24 * time.Hour
	maxRun        = year
	minInterval   = time.Second
	maxPercentage = 100

	maxRouteHeaders = 8 << 10 // bytes; many web servers reject larger headers
)
