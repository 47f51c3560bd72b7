package cli

import (
	"context"
	"strings"

	"cube/api"
)

// Scope says what a command does with a job's name, and with a task's.
type Scope int

const (
	JobOrTask Scope = iota // A name that both have means the job.
	OneTask                // A name that both have means the task.
	WholeJob               // A task stands for its job.
	// ChangesJob is like WholeJob, but a task only stands for a job that has no others, which would change too.
	ChangesJob
	// Interrupting is like JobOrTask, but the user must choose if a Compose project and its service have the same name.
	Interrupting
)

// NeedsJob reports whether the command can't act on a single task.
func (s Scope) NeedsJob() bool { return s == WholeJob || s == ChangesJob }

// SplitName splits "job/task". The task is empty if only a job is given.
func SplitName(name string) (job, task string) {
	job, task, _ = strings.Cut(name, "/")
	return job, task
}

// TaskPath returns "job/task", or only the job if the task has the same name.
func TaskPath(job, task string) string {
	if api.ShortName(job) == task {
		return job
	}
	return job + "/" + task
}

// JobIfAny returns nil if there is no such job.
func JobIfAny(ctx context.Context, cluster api.Cluster, name string) (*api.JobStatus, error) {
	status, _, err := cluster.Job(ctx, name, api.Query{})
	switch {
	case err == nil:
		return status, nil
	case api.CodeOf(err) != api.CodeNotFound:
		return nil, err
	}
	return nil, nil
}
