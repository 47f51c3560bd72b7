package command

import (
	"context"
	"fmt"
	"slices"
	"strconv"

	"cube/api"
)

func newDeploymentList(m *Meta) *command {
	var read readFlags
	return &command{
		meta: m, name: "deployment list", args: "[job]", max: 1, predict: predictJobs,
		jobArg:   true,
		synopsis: "List deployments",
		description: `
Lists deployments for all jobs or a single job, newest first. Cube keeps the last ten deployments of each job.`,
		example: `
$ cube deployment list
$ cube deployment list web`,
		flags: read.declare,
		run: readAndShow(&read, "listing deployments",
			func(ctx context.Context, s *session, c api.Cluster, args []string) ([]*api.DeploymentView, error) {
				if len(args) > 0 {
					s.general.namespace = "" // The job may be in another namespace.
				}
				all, err := queryList(ctx, s, &read, c, api.CapRead, c.ListDeployments)
				return slices.DeleteFunc(all, func(d *api.DeploymentView) bool {
					return (len(args) > 0 && d.Job != args[0]) || (len(args) == 0 && !s.inNamespace(d.Job))
				}), err
			}, printDeployments),
	}
}

func printDeployments(s *session, f format, all []*api.DeploymentView) {
	t := newTable("ID", "Job", "Version", "Status", "Healthy", "Created", "Reason")
	t.colorColumn(3, s.style.state)
	for _, d := range all {
		healthy, desired := 0, 0
		for _, task := range d.Tasks {
			healthy, desired = healthy+task.Healthy, desired+task.Desired
		}
		t.add(f.id(d.ID), d.Job, strconv.FormatUint(d.Version, 10), string(d.Status),
			fmt.Sprintf("%d/%d", healthy, desired), f.ago(d.CreatedAt), d.Reason)
	}
	s.printTable(f, t)
}
