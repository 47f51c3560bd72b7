package command

import (
	"slices"
	"strings"

	"cube/api"
)

// splitName splits "job/task". The task is empty if only a job is given.
func splitName(name string) (job, task string) {
	job, task, _ = strings.Cut(name, "/")
	return job, task
}

// taskPath returns "job/task", or only the job if the task has the same name.
func taskPath(job, task string) string {
	if api.ShortName(job) == task {
		return job
	}
	return job + "/" + task
}

// onlyTask filters the job status down to the given task's instances. If no task is specified, the status is returned
// unchanged.
func onlyTask(status *api.JobStatus, task string) (*api.JobStatus, error) {
	if task == "" {
		return status, nil
	}
	if status.Job.Task(task) == nil {
		var names []string
		for _, t := range status.Job.Tasks {
			names = append(names, t.Name)
		}
		return nil, api.Errorf(api.CodeNotFound, "job %q has no task %q. Available tasks: %s", status.Job.Name, task,
			strings.Join(names, ", "))
	}
	one := *status
	one.Allocations = slices.DeleteFunc(slices.Clone(status.Allocations), func(a *api.Allocation) bool {
		return a.Task != task
	})
	one.Routes = slices.DeleteFunc(slices.Clone(one.Routes), func(v *api.RouteView) bool { return v.Task != task })
	one.Services = slices.DeleteFunc(slices.Clone(one.Services), func(v *api.ServiceView) bool {
		return v.Task != task
	})
	return &one, nil
}
