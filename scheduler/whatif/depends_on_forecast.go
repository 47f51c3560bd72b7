package whatif

import (
	"slices"

	"cube/api"
)

// holdDependents removes the predicted placements for tasks that directly or indirectly depend on a task that cannot be
// placed. This correction is needed because the forecast initially assumes that all dependencies are met.
func holdDependents(job *api.Job, tasks []api.TaskForecast) {
	for i := range tasks {
		f := &tasks[i]
		if f.Place == 0 || f.Replace > 0 || f.Explanation != nil {
			continue
		}
		if why := unplacedDependency(job.Task(f.Task), tasks); why != "" {
			f.Explanation = &api.Explanation{Task: f.Task, Wanted: f.Wanted, Placed: f.Wanted - f.Place,
				Waiting: f.Place, Note: why}
			f.Place, f.Nodes = 0, nil
			holdDependents(job, tasks) // Start over, because an earlier task may depend on this one.
			return
		}
	}
}

// unplacedDependency returns a reason that names a dependency of t that cannot be placed, or "" if there is none.
func unplacedDependency(t *api.Task, tasks []api.TaskForecast) api.Reason {
	for _, d := range t.DependsOn {
		on := tasks[slices.IndexFunc(tasks, func(f api.TaskForecast) bool { return f.Task == d.Task })]
		if x := on.Explanation; x != nil && x.Placed < x.Wanted {
			return api.NewReason(api.ReasonDependency, d.Task, d.Condition, on.Wanted-(x.Wanted-x.Placed), on.Wanted)
		}
	}
	return ""
}
