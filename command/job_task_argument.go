package command

import (
	"context"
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

// jobIfAny returns nil if there is no such job.
func jobIfAny(ctx context.Context, cluster api.Cluster, name string) (*api.JobStatus, error) {
	status, _, err := cluster.Job(ctx, name, api.Query{})
	switch {
	case err == nil:
		return status, nil
	case api.CodeOf(err) != api.CodeNotFound:
		return nil, err
	}
	return nil, nil
}
