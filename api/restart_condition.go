package api

import "slices"

// Values of Restart.Condition, which says after which exits of its program an instance restarts.
const (
	RestartAny       = "any" // the default, which is stored as ""
	RestartOnFailure = "on-failure"
	RestartNever     = "never"
)

// MayEnd reports whether a service's instances are left alone once they have completed or failed.
func (t *Task) MayEnd() bool { return t.Restart.Condition != "" }

// MayComplete reports whether exit code 0 completes an instance of the task. In a service, it never does if the task
// has a route or an exposed port.
func (j *Job) MayComplete(t *Task) bool {
	if j.Type.Completes() {
		return true
	}
	hasVisitors := len(t.Routes)+len(t.Exposes) > 0
	return t.MayEnd() && !hasVisitors
}

// Awaited reports whether another task depends on the named one with the given condition.
func (j *Job) Awaited(task, condition string) bool {
	awaits := func(d Dependency) bool { return d.Task == task && d.Condition == condition }
	return slices.ContainsFunc(j.Tasks, func(t *Task) bool {
		return t != nil && slices.ContainsFunc(t.DependsOn, awaits)
	})
}

// MustComplete reports whether a task of a service only counts as ready once it has completed.
func (j *Job) MustComplete(t *Task) bool { return t.MayEnd() && j.Awaited(t.Name, DependComplete) }

func (j *Job) canonicalizeRestartCondition(t *Task) {
	if !j.Type.Completes() {
		t.Restart.Condition = omitDefault(t.Restart.Condition, RestartAny)
	}
	if j.MustComplete(t) && t.Migrate.Order == OrderStartFirst {
		t.Migrate.Order = OrderStopFirst // Two runs of a database migration must not overlap.
	}
}

func (t *Task) validateRestartCondition(kind JobType) error {
	c := t.Restart.Condition
	if c == "" {
		return nil
	}
	switch {
	case kind != JobService:
		return inBlock("restart", errorAt("condition", "condition is only allowed in service jobs, not in %s jobs", kind))
	case c != RestartOnFailure && c != RestartNever:
		return inBlock("restart", notOneOf("condition", c, RestartAny, RestartOnFailure, RestartNever))
	case t.Update.Canary > 0 && len(t.Routes)+len(t.Exposes) == 0:
		return inBlock("update", errorAt("canary", "canary is not allowed in a task that may complete"))
	case t.Reschedule.Attempts != 0:
		return errorAt("reschedule", "a task with the restart condition %q is never rescheduled: remove one of them", c)
	}
	return nil
}
