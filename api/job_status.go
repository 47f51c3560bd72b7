package api

import (
	"slices"
	"time"
)

// Values of JobSummary.Status. A job's status is its health: fsm.Snapshot.Summary computes it, and every screen shows
// it unchanged.
const (
	JobPending   = "pending"   // no instance is healthy, and some have yet to be placed or started
	JobQueued    = "queued"    // a run that waits for its turn
	JobStarting  = "starting"  // some instances are not healthy yet, but nothing has gone wrong
	JobRunning   = "running"   // all instances are complete or healthy; in a batch job, running is enough
	JobDegraded  = "degraded"  // some instances work, while others crash, fail their checks, or can't be placed
	JobUnhealthy = "unhealthy" // no instance works, and some crash, fail their checks or were lost
	JobFailed    = "failed"    // a batch job with failed instances, none of which will be retried
	JobComplete  = "complete"  // all instances are complete
	JobWaiting   = "waiting"   // a periodic or parameterized job
	JobStopping  = "stopping"  // the job is stopped, but some instances have yet to exit
	JobDead      = "stopped"   // the job is stopped and has no instances left
	JobUnknown   = "unknown"   // the cluster has no leader; see MarkUnknown

	JobLastRunFailed = "last-run-failed" // a periodic job whose latest finished run has failed
	JobBlocked       = "blocked"         // a periodic job whose runs keep being skipped

	JobUpdating     = "updating"      // a new version is replacing an older one
	JobUpdateStuck  = "update-stuck"  // the update cannot continue, because new instances cannot be placed
	JobUpdatePaused = "update-paused" // a user paused the update
	JobUpdateFailed = "update-failed" // the update, or the first deployment, failed and was not reverted
)

// JobStatuses returns all job statuses, worst first.
func JobStatuses() []string {
	return []string{JobFailed, JobUnhealthy, JobBlocked, JobLastRunFailed, JobUpdateFailed, JobDegraded, JobUpdateStuck,
		JobUnknown, JobPending, JobUpdatePaused, JobUpdating, JobStarting, JobRunning, JobQueued, JobWaiting,
		JobComplete, JobStopping, JobDead}
}

// DeriveStatus computes the job's status from the summary's other fields. The caller passes in the number of
// non-terminal allocations and the job's open evaluation, if there is one.
func (s *JobSummary) DeriveStatus(j *Job, live int, e *Evaluation) string {
	switch {
	case j.Stopped && live == 0:
		return JobDead
	case j.Stopped:
		return JobStopping
	case j.Launches():
		return JobWaiting
	case j.Run.Queued:
		return JobQueued
	}
	if ended := s.endedStatus(j, live, e != nil); ended != "" {
		return ended
	}
	unplaced := e != nil && slices.ContainsFunc(e.Explanations, func(x Explanation) bool {
		return x.Wanted > x.Placed+x.Waiting
	})
	status := s.activeStatus(unplaced)
	if status != JobPending || unplaced {
		return status
	}
	started := s.Counts.Running+s.Counts.Complete > 0
	if started && j.IsArray() {
		return JobRunning
	}
	return status
}

// MaxArray limits the count of a task that sets Parallel. The scheduler looks at all its slots whenever one ends.
const MaxArray = 10_000

func errLargeArray(count int) error {
	return errorAt("count", "with parallel, count must be at most %d, got %d: let each instance do several pieces",
		MaxArray, count)
}

// IsArray reports whether some of the job's instances have to wait for others to end; see Task.Parallel.
func (j *Job) IsArray() bool {
	return slices.ContainsFunc(j.Tasks, func(t *Task) bool { return t.Parallel > 0 && t.Parallel < t.Count })
}

// endedStatus returns the status of a job that has done all that it will do, or "" for any other.
func (s *JobSummary) endedStatus(j *Job, live int, open bool) string {
	c := &s.Counts
	allComplete := c.Complete == s.Desired
	idle := live == 0 && !open
	switch {
	case j.Type.Completes() && allComplete && (s.Desired > 0 || idle): // A job with a count of 0 is also complete.
		return JobComplete
	case j.Type == JobService && allComplete && c.Complete > 0 && live == 0:
		return JobComplete
	case j.Run.FinishIndex != 0:
		return JobFailed
	case j.Type.Completes() && c.Failed > 0 && idle:
		// The job is not considered failed until it has no live instances and no open evaluation. Before that, failed
		// instances may still be rescheduled.
		return JobFailed
	}
	return ""
}

// activeStatus returns the status of a job that should have instances. unplaced means that the scheduler has tried to
// place some of them and failed.
func (s *JobSummary) activeStatus(unplaced bool) string {
	c := &s.Counts
	notAnswering := c.Unknown - s.Answering
	broken := c.Failed+c.Lost+notAnswering+s.Failing+s.Unhealthy > 0
	notStarted := c.Queued+c.Pending+c.Preparing > 0
	nothingWorks := s.Healthy == 0 && (c.Complete == 0 || s.Type == JobService)
	switch {
	case broken && nothingWorks:
		return JobUnhealthy
	case broken:
		return JobDegraded
	case notStarted && (s.Healthy == 0 || s.Type.Completes()): // It is normal for batch instances to queue.
		return JobPending
	case s.Type.Completes():
		return JobRunning
	case unplaced && c.Queued > 0:
		return JobDegraded
	case notStarted || s.Healthy+c.Complete < s.Desired:
		return JobStarting
	}
	return JobRunning
}

// Finished reports whether the job has ended: nothing of it runs, and nothing will.
func (s *JobSummary) Finished() bool {
	return s.Status == JobComplete || s.Status == JobFailed || s.Status == JobDead
}

// JobSummary is an entry in a list of jobs.
type JobSummary struct {
	Name        string
	Parent      string `json:",omitempty"` // the job that launched this one
	OneOff      bool   `json:",omitempty"` // the job is a release step, a console or a standby
	Standby     bool   `json:",omitempty"` // it is the last of these
	Type        JobType
	Priority    int
	Version     uint64
	Status      string // the job's health
	Stopped     bool
	Desired     int // desired number of instances across all tasks
	Counts      PhaseCounts
	Healthy     int // healthy running instances
	Unhealthy   int `json:",omitempty"` // running instances that fail a check
	Failing     int `json:",omitempty"` // instances that crashed or failed to start, and have not been healthy since
	Answering   int `json:",omitempty"` // those of Counts.Unknown that still answer, and so count as healthy
	SubmittedAt time.Time
	CreateIndex uint64 // Raft index at which it was created
	ModifyIndex uint64
	// Unconfirmed counts those of Counts.Running whose nodes are not connected, as after a restore of the cluster. Only
	// the leader knows it, and only Jobs.ListJobs and Jobs.Job set it.
	Unconfirmed int `json:",omitempty"`
	// Refusal is the job's call that failed most often of late. Only Jobs.ListJobs sets it.
	Refusal *RefusalView `json:",omitempty"`
	// Maintenance lists the hosts whose visitors get a maintenance page instead of the job.
	Maintenance []Maintenance `json:",omitempty"`
	// RouteFailures lists the routes that keep failing. They make the job degraded or unhealthy.
	RouteFailures []RouteFailure `json:",omitempty"`
	// WorkProblem explains failing routes, a blocked schedule or mixed images. Only Jobs.ListJobs and Jobs.Job set it.
	WorkProblem *Problem `json:",omitempty"`
	// FailedUpdate is the latest update, if it did not go live. It is not set in the summary of a JobDiagnosis.
	FailedUpdate *FailedUpdate `json:",omitempty"`
}

// PhaseCounts counts a job's instances by phase. Queued is the number of instances that have not been placed yet.
type PhaseCounts struct {
	Queued, Pending, Preparing, Running, Complete, Failed, Lost int

	Unknown int `json:",omitzero"` // see AllocationRow.Unknown; these don't count as running
}

// JobStatus contains everything that `task status NAME` shows.
type JobStatus struct {
	Job         *Job // never nil
	Summary     JobSummary
	Readiness   Readiness
	Allocations []*Allocation   // sorted by task and instance number, current instance first
	Evaluation  *Evaluation     // most recent evaluation
	Deployment  *DeploymentView `json:",omitempty"` // deployment of the current version
	Launches    *LaunchStatus   `json:",omitempty"` // only set for periodic and parameterized jobs
	Routes      []*RouteView    `json:",omitempty"`
	Services    []*ServiceView  `json:",omitempty"` // the Instances field of each service is omitted
	// Releases has an entry for each task whose release step has been started, now or for an earlier version.
	Releases []ReleaseStatus `json:",omitempty"`
	// Autoscaling has an entry for each task with a scale block, unless the job is stopped.
	Autoscaling []AutoscaleStatus `json:",omitempty"`
	// LostSecrets explains which of the job's secrets and sensitive values can't be decrypted, and how to replace them.
	LostSecrets []string `json:",omitempty"`
	// Refusals lists recent calls from and to the job that failed. A change doesn't end a blocking query.
	Refusals []RefusalView `json:",omitempty"`
	// DataProblems lists up to MaxProblems bad backups, and data outside volumes. A change doesn't end a query either.
	DataProblems []Problem `json:",omitempty"`
	// RolledBack is the version that the current one has automatically rolled back, or 0.
	RolledBack uint64 `json:",omitempty"`
	// Standbys has an entry for each PostgreSQL with failover. A change doesn't end a query either.
	Standbys []StandbyStatus `json:",omitempty"`
}
