package api

import (
	"cmp"
	"slices"
	"time"
)

// Dependency makes a task wait for another task in the same job. New placements and updates are held until every
// instance of the other task meets the condition. If the condition later becomes false, running instances and their
// replacements are unaffected.
type Dependency struct {
	Task      string // name of the task to wait for
	Condition string
	// Timeout limits how long the task waits (see Deadline). Zero means no limit. If the timeout expires, the
	// deployment fails and the condition isn't rechecked until something else triggers an evaluation of the job.
	Timeout time.Duration `json:",omitempty"`
}

// Deadline returns the time at which the dependency times out, or the zero time if there is no timeout. The timer
// resets whenever a version is submitted, the job is scaled, or the deployment starts or resumes. The deadline no
// longer applies once the task has started an instance, since the condition was met by then. The deployment argument
// may be nil.
func (d Dependency) Deadline(j *Job, deployment *Deployment) time.Time {
	if d.Timeout == 0 {
		return time.Time{}
	}
	since := j.SubmittedAt
	if j.Scaled != nil && j.Scaled.At.After(since) {
		since = j.Scaled.At
	}
	if deployment != nil && deployment.Version == j.Version && deployment.Since.After(since) {
		since = deployment.Since
	}
	return since.Add(d.Timeout)
}

// Dependency conditions. A completed instance satisfies all of them.
const (
	DependRunning  = "running"
	DependHealthy  = "healthy"
	DependComplete = "complete" // batch jobs only
)

// DependConditions lists the conditions, with the default first.
func DependConditions() []string { return []string{DependHealthy, DependRunning, DependComplete} }

func (t *Task) canonicalizeDependencies() {
	slices.SortStableFunc(t.DependsOn, func(a, b Dependency) int { return cmp.Compare(a.Task, b.Task) })
	for i := range t.DependsOn {
		d := &t.DependsOn[i]
		d.Condition = cmp.Or(d.Condition, DependHealthy)
	}
}
