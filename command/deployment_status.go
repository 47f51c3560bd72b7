package command

import (
	"context"

	"cube/api"
	"cube/command/cli"
	"cube/command/show"
)

func newDeploymentStatus(m *cli.Meta) *cli.Command {
	var read cli.ReadFlags
	return &cli.Command{
		Meta: m, Name: "deployment status", Args: "[deployment]", Max: 1, Predict: cli.PredictJobs,
		JobArg: true, Scope: cli.WholeJob, DefaultsToProject: true,
		Synopsis: "Show a deployment",
		Description: `
Shows the progress of a deployment for each task, what it is waiting for, and when it times out.

[deployment] is a deployment ID or ID prefix. Use a job name to select the job's latest deployment.`,
		Example: "$ cube deployment status web",
		Flags:   read.Declare,
		Run: cli.ReadAndShow(&read, "reading deployment %q",
			func(ctx context.Context, s *cli.Session, c api.Cluster, args []string) (*api.DeploymentView, error) {
				return cli.Query(ctx, s, &read,
					func(ctx context.Context, q api.Query) (*api.DeploymentView, api.ReadMeta, error) {
						return c.Deployment(ctx, args[0], q)
					})
			}, printDeployment),
	}
}

func printDeployment(s *cli.Session, f cli.Format, d *api.DeploymentView) {
	var b cli.Block
	b.Add("ID", "%s", f.ID(d.ID))
	b.Add("Job", "%s", d.Job)
	b.Add("Version", "%d", d.Version)
	b.Add("Status", "%s", d.Status)
	b.AddIf("Reason", d.Reason)
	if d.RevertedTo > 0 {
		b.Add("Reverted To", "version %d", d.RevertedTo)
	}
	if !d.Deadline.IsZero() {
		b.Add("Times Out In", "%s", cli.Duration(max(0, d.Deadline.Sub(s.Now()))))
	}
	b.Add("Changed By", "%s", d.By)
	b.Add("Created", "%s", f.Ago(d.CreatedAt))
	s.Print(b.Render(s.Style))
	s.Section("Tasks")
	show.DeploymentTasks(s, f, d)
}
