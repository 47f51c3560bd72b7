package api

import (
	"slices"
	"time"
)

// ReadinessState says what has become of a version.
type ReadinessState string

const (
	ReadinessReady   ReadinessState = "ready"   // all instances are healthy or, in a batch job, complete
	ReadinessWaiting ReadinessState = "waiting" // it may still get there
	ReadinessFailed  ReadinessState = "failed"  // it probably needs help, although Cube may keep trying
)

// Readiness is the servers' judgment of a job's current version. To wait for a change, repeat a blocking query until
// the state is no longer ReadinessWaiting, Needs is set, or the job has a newer version.
type Readiness struct {
	State   ReadinessState
	Summary string   // one line that starts with a lowercase letter
	Reasons []string `json:",omitempty"` // why instances are not ready
	// Needs is DeploymentPromote or DeploymentResume if the version waits for a person to do that.
	Needs          string `json:",omitempty"`
	Ready, Desired int    // instances
	// Started is set once all instances of a batch job are healthy or complete.
	Started  bool `json:",omitempty"`
	Retiring int  `json:",omitempty"` // old instances that have been replaced, but are still stopping
	Retrying bool `json:",omitempty"` // Cube is still trying to start missing instances
	NoNodes  bool `json:",omitempty"` // the job waits for the cluster's first node
	// SlowInstance names an instance that fails its checks, but has SlowTimeLeft to pass them.
	SlowInstance string        `json:",omitempty"`
	SlowTimeLeft time.Duration `json:",omitempty"`
	// RecheckIn is when the judgment may change just because time passes, which doesn't end a blocking query.
	RecheckIn time.Duration `json:",omitempty"`
	// Tasks says whether each task of a service has its count of healthy instances, of any version. A task has no entry
	// if the job's own state answers that.
	Tasks []TaskReadiness `json:",omitempty"`
}

// TaskReadiness is like Readiness, for the count of one task.
type TaskReadiness struct {
	Task    string
	State   ReadinessState
	Summary string
}

// CrashMemory is how long a restarted instance must run before its crash is forgotten. Without it, a crash loop would
// look fine after every restart.
const CrashMemory = time.Minute

// Failing reports whether the instance has failed, is unhealthy or keeps restarting.
func (a *Allocation) Failing(now time.Time) bool {
	if a.Crashing(now) {
		return true
	}
	knownUnhealthy := !a.Unknown && a.Health == HealthUnhealthy
	return knownUnhealthy && a.Desired == DesiredRun
}

// Crashing reports whether the instance has failed or keeps restarting.
func (a *Allocation) Crashing(now time.Time) bool {
	switch {
	case a.Phase == PhaseFailed:
		return true
	case a.Unknown:
		return false
	case a.Desired == DesiredStop || a.Phase.Terminal():
		return false
	case a.Restarts == 0 || a.Excused:
		return false
	}
	return a.Phase != PhaseRunning || now.Sub(a.StartedAt) < CrashMemory
}

// Instances returns one allocation for each of the job's slots that has one, preferably of the current version.
func (s *JobStatus) Instances() []*Allocation {
	return slices.DeleteFunc(OnePerSlot(s.Allocations, s.Job.Version), func(a *Allocation) bool {
		surplus := !s.Job.hasSlotOf(a)
		stopped := a.Phase.Terminal() && a.Desired == DesiredStop
		nodeGone := a.Phase == PhaseLost && s.Job.Type.EveryNode()
		return surplus || stopped || nodeGone
	})
}

// Surplus returns the instances that the job no longer needs, but that still hold their ports and volumes.
func (s *JobStatus) Surplus() []*Allocation {
	return slices.DeleteFunc(slices.Clone(s.Allocations), func(a *Allocation) bool {
		return a.Phase.Terminal() || s.Job.hasSlotOf(a)
	})
}

// hasSlotOf reports whether the job still has the allocation's task and slot.
func (j *Job) hasSlotOf(a *Allocation) bool {
	task := j.Task(a.Task)
	return task != nil && a.Slot < j.Slots(task)
}

// Retry returns the next attempt to reschedule a failed instance of the task, or nil.
func (s *JobStatus) Retry(task string) *Retry {
	e := s.Evaluation
	if e == nil {
		return nil
	}
	if e.JobVersion < s.Job.Version || !e.Status.Open() {
		return nil
	}
	for i := range e.Explanations {
		if e.Explanations[i].Task == task {
			return e.Explanations[i].Retry
		}
	}
	return nil
}

// Deploying reports whether the deployment of the current version is in progress.
func (s *JobStatus) Deploying() bool {
	return s.Deployment != nil && s.Deployment.Version == s.Job.Version && s.Deployment.Status == DeploymentRunning
}
