package api

import "slices"

// RenamedIn returns the task's counterpart in another version of the job if the task was renamed, and nil otherwise. A
// task counts as renamed if each name exists in only one of the versions, and both tasks have the same routes and
// exposed ports. Either job may be nil.
//
// Instances keep serving the routes under their old name until the renamed task is healthy.
func (j *Job) RenamedIn(other *Job, task string) *Task {
	if j == nil || other == nil || other.Task(task) != nil {
		return nil
	}
	t := j.Task(task)
	if t == nil || len(t.Routes)+len(t.Exposes) == 0 {
		return nil
	}
	for _, o := range other.Tasks {
		if slices.EqualFunc(t.Routes, o.Routes, func(a, b Route) bool { return a.Pattern() == b.Pattern() }) &&
			slices.EqualFunc(t.Exposes, o.Exposes, func(a, b Expose) bool { return a.Name(t) == b.Name(o) }) &&
			j.Task(o.Name) == nil {
			return o
		}
	}
	return nil
}
