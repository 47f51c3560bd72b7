package wording

import (
	"slices"

	"cube/api"
)

// FailsDefaultCheck reports whether a running instance of a task without checks can't be reached. Default checks are
// only mentioned when they fail.
func FailsDefaultCheck(t *api.Task, a *api.Allocation) bool {
	if len(t.Ports) == 0 || a.Phase != api.PhaseRunning {
		return false
	}
	return a.Health != api.HealthHealthy && a.Message != ""
}

// ShowsHealth reports whether it would be misleading to only say how many of a job's instances are running.
func ShowsHealth(s *api.JobStatus) bool {
	return slices.ContainsFunc(s.Job.Tasks, func(t *api.Task) bool { return len(t.Checks) > 0 }) ||
		slices.ContainsFunc(s.Allocations, func(a *api.Allocation) bool {
			t := s.Job.Task(a.Task)
			return t != nil && FailsDefaultCheck(t, a)
		})
}

// InstanceGoal returns the word for a ready instance of the job.
func InstanceGoal(s *api.JobStatus) string {
	if s.Job.Type.Completes() {
		return "complete"
	}
	goal := "running"
	if ShowsHealth(s) {
		goal = "healthy"
	}
	if s.Job.Type == api.JobService && s.Summary.Counts.Complete > 0 {
		goal += " or complete"
	}
	return goal
}

// Leftovers returns a line for each kind of instance that is left from before a change.
func Leftovers(stopping, outdated, failing int) (lines []string) {
	add := func(n int, what string) {
		if n > 0 {
			lines = append(lines, what+": "+count(n, "instance"))
		}
	}
	add(stopping, "Still stopping")
	add(outdated, "Still running an older version")
	add(failing, "Failing on an older version")
	return lines
}
