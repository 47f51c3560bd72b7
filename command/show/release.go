package show

import (
	"context"
	"fmt"
	"slices"

	"cube/api"
	"cube/api/logmerge"
	"cube/command/cli"
)

// FailedReleases returns the allocations of the release steps that have failed for the given version and have written
// logs.
func FailedReleases(status *api.JobStatus, version uint64) (out []*api.Allocation) {
	for _, r := range status.Releases {
		if r.Version != version || r.Status != api.OneOffFailed {
			continue
		}
		if a := r.Allocation; a != nil && logmerge.MayHaveLogs(a, "") {
			named := *a
			named.Name = "the release step of " + r.Task
			out = append(out, &named)
		}
	}
	return out
}

// Releases prints a section with a job's release steps, if there are any.
func Releases(s *cli.Session, f cli.Format, releases []api.ReleaseStatus) {
	if len(releases) == 0 {
		return
	}
	s.Section("Release steps")
	t := cli.NewTable("Task", "Version", "Status", "Job")
	t.ColorColumn(2, s.Style.State)
	for _, r := range releases {
		t.Add(r.Task, fmt.Sprint(r.Version), string(r.Status), r.Job)
	}
	s.PrintTable(f, t)
	for _, r := range releases {
		if text := UnplacedRelease(&r); text != "" {
			s.Print(text + "\n")
		}
	}
}

// LatestRelease returns the one-off job that most recently ran the release step of a job or task.
func LatestRelease(ctx context.Context, cluster api.Cluster, job, task string) (string, error) {
	status, _, err := cluster.Job(ctx, job, api.Query{})
	if err == nil {
		status, err = status.OnlyTask(task)
	}
	switch {
	case err != nil:
		return "", err
	case len(status.Releases) > 0:
		return status.Releases[0].Job, nil
	case slices.ContainsFunc(status.Job.Tasks, func(t *api.Task) bool { return t.Release != nil }):
		return "", api.Errorf(api.CodeNotFound, "the release step has not been started yet")
	}
	return "", api.Errorf(api.CodeNotFound, "job %q has no release step", job)
}

// UnplacedRelease says why no node can run a release step. It returns "" if there is no such problem, or if the step
// only waits for a volume that is in use.
func UnplacedRelease(r *api.ReleaseStatus) string {
	inUse := func(f api.FilterCount) bool { return f.Kind == api.FilterFreeVolume || f.Kind == api.FilterWriteLock }
	if len(r.Explanations) == 0 || slices.ContainsFunc(r.Explanations[0].Filters, inUse) {
		return ""
	}
	return "The release step is waiting for a node: " + ExplanationLine(r.Explanations)
}
