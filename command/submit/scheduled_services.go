package submit

import (
	"context"
	"strings"

	"cube/api"
	"cube/command/cli"
	"cube/command/wait"
)

// ScheduledServices returns the jobs of a Compose project's scheduled services. Any other job has none.
func ScheduledServices(ctx context.Context, cluster api.Cluster, project string) (names []string, _ error) {
	status, err := cli.JobIfAny(ctx, cluster, project)
	if status == nil || !status.Job.IsCompose() {
		return nil, err
	}
	jobs, _, err := cluster.ListJobs(ctx, api.Query{})
	if err != nil {
		return nil, err
	}
	for _, j := range jobs {
		if j.Parent != "" || !strings.HasPrefix(j.Name, project) {
			continue
		}
		other, err := cli.JobIfAny(ctx, cluster, j.Name)
		if err != nil {
			return nil, err
		}
		if other != nil && other.Job.ProjectJob() == project {
			names = append(names, j.Name)
		}
	}
	return names, nil
}

// StopRemovedServices ends the schedules that a Compose file no longer has, and takes them out of r.Orphans. Like any
// other service, they need no -prune.
func (p *Project) StopRemovedServices(ctx context.Context, cluster api.Cluster, o *wait.RunFlags,
	r *api.Registered) error {
	if !p.isCompose() || p.Submission.Set != p.compose.set() { // With -set, the orphans may be any jobs.
		return nil
	}
	err := Prune(ctx, p.s, cluster, o, r)
	r.Orphans = nil
	return err
}
