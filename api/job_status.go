package api

import "time"

// Job statuses. They are computed from the instances and never stored.
const (
	JobPending  = "pending"  // some instances have yet to be placed or started
	JobRunning  = "running"  // all instances are running or complete
	JobDegraded = "degraded" // some instances failed
	JobFailed   = "failed"   // a batch job with failed instances, none of which will be retried
	JobComplete = "complete" // a batch job whose instances are all complete
	JobWaiting  = "waiting"  // a periodic or parameterized job
	JobDead     = "stopped"  // the job is stopped and has no instances left

	JobUpdating     = "updating"      // a new version is replacing an older one
	JobUpdateStuck  = "update-stuck"  // the update cannot continue, because new instances cannot be placed
	JobUpdatePaused = "update-paused" // a user paused the update
	JobUpdateFailed = "update-failed" // the update failed and was not reverted
)

// JobStatuses returns all job statuses, worst first.
func JobStatuses() []string {
	return []string{JobFailed, JobUpdateFailed, JobDegraded, JobUpdateStuck, JobPending, JobUpdatePaused, JobUpdating,
		JobRunning, JobWaiting, JobComplete, JobDead}
}

// DeriveStatus computes the job's status from the summary's other fields. The caller passes in the number of
// non-terminal allocations and whether the job has an open evaluation.
func (s *JobSummary) DeriveStatus(j *Job, live int, open bool) string {
	c := &s.Counts
	switch {
	case j.Stopped && live == 0:
		return JobDead
	case j.Stopped:
		return JobRunning // A stopped job counts as running until its last instance has exited.
	case j.Launches():
		return JobWaiting
	case j.Type.Completes() && c.Complete == s.Desired &&
		(s.Desired > 0 || live == 0 && !open): // a job with a count of 0 is also complete
		return JobComplete
	case c.Failed > 0 && j.Type.Completes() && live == 0 && !open:
		// The job is not considered failed until it has no live instances and no open evaluation. Before that, failed
		// instances may still be rescheduled.
		return JobFailed
	case c.Failed > 0:
		return JobDegraded
	case c.Queued+c.Pending+c.Preparing+c.Lost > 0:
		return JobPending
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
	Type        JobType
	Priority    int
	Version     uint64
	Status      string // one of the statuses above
	Stopped     bool
	Desired     int // desired number of instances across all tasks
	Counts      PhaseCounts
	Healthy     int // healthy running instances
	SubmittedAt time.Time
	CreateIndex uint64
	ModifyIndex uint64
}

// PhaseCounts counts a job's instances by phase. Queued is the number of instances that have not been placed yet.
type PhaseCounts struct {
	Queued, Pending, Preparing, Running, Complete, Failed, Lost int
}

// JobStatus contains everything that `task status NAME` shows.
type JobStatus struct {
	Job         *Job
	Summary     JobSummary
	Allocations []*Allocation   // sorted by task and instance number, current instance first
	Evaluation  *Evaluation     // most recent evaluation
	Deployment  *DeploymentView `json:",omitempty"` // deployment of the current version
	Launches    *LaunchStatus   `json:",omitempty"` // only set for periodic and parameterized jobs
	Routes      []*RouteView    `json:",omitempty"`
	Services    []*ServiceView  `json:",omitempty"` // the Instances field of each service is omitted
	// Autoscaling has an entry for each task with a scale block, unless the job is stopped.
	Autoscaling []AutoscaleStatus `json:",omitempty"`
	// LostSecrets explains which of the job's secrets and sensitive values can't be decrypted, and how to replace them.
	LostSecrets []string `json:",omitempty"`
}
