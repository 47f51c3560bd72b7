package command

import (
	"context"
	"fmt"
	"slices"
	"strconv"

	"cube/api"
	"cube/command/cli"
)

func newDeploymentList(m *cli.Meta) *cli.Command {
	var read cli.ReadFlags
	return &cli.Command{
		Meta: m, Name: "deployment list", Args: "[job]", Max: 1, Predict: cli.PredictJobs,
		JobArg: true, Scope: cli.WholeJob,
		Synopsis: "List deployments",
		Description: `
Lists deployments for all jobs or a single job, newest first. Cube keeps the last ten deployments of each job.`,
		Example: `
$ cube deployment list
$ cube deployment list web`,
		Flags: read.Declare,
		Run: cli.ReadAndShow(&read, "listing deployments",
			func(ctx context.Context, s *cli.Session, c api.Cluster, args []string) ([]*api.DeploymentView, error) {
				if len(args) > 0 {
					s.Flags.Namespace = "" // The job may be in another namespace.
				}
				all, err := cli.QueryList(ctx, s, &read, c, api.CapRead, c.ListDeployments)
				return slices.DeleteFunc(all, func(d *api.DeploymentView) bool {
					if len(args) > 0 {
						return d.Job != args[0]
					}
					return !s.InNamespace(d.Job)
				}), err
			}, printDeployments),
	}
}

func printDeployments(s *cli.Session, f cli.Format, all []*api.DeploymentView) {
	t := cli.NewTable("ID", "Job", "Version", "Status", "Healthy", "Created", "Reason")
	t.ColorColumn(3, s.Style.State)
	for _, d := range all {
		healthy, desired := 0, 0
		for _, task := range d.Tasks {
			healthy, desired = healthy+task.Healthy, desired+task.Desired
		}
		t.Add(f.ID(d.ID), d.Job, strconv.FormatUint(d.Version, 10), string(d.Status),
			fmt.Sprintf("%d/%d", healthy, desired), f.Ago(d.CreatedAt), d.Reason)
	}
	s.PrintTable(f, t)
}
