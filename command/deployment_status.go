package command

import (
	"context"

	"cube/api"
)

func newDeploymentStatus(m *Meta) *command {
	var read readFlags
	return &command{
		meta: m, name: "deployment status", args: "<deployment>", min: 1, max: 1, predict: predictJobs,
		jobArg:   true,
		synopsis: "Show a deployment",
		description: `
Shows the progress of a deployment for each task, what it is waiting for, and when it times out.

<deployment> is a deployment ID or ID prefix. Use a job name to select the job's latest deployment.`,
		example: "$ cube deployment status web",
		flags:   read.declare,
		run: readAndShow(&read, "reading deployment %q",
			func(ctx context.Context, s *session, c api.Cluster, args []string) (*api.DeploymentView, error) {
				return query(ctx, s, &read, func(ctx context.Context, q api.Query) (*api.DeploymentView,
					api.ReadMeta, error) {
					return c.Deployment(ctx, args[0], q)
				})
			}, printDeployment),
	}
}

func printDeployment(s *session, f format, d *api.DeploymentView) {
	var b block
	b.add("ID", "%s", f.id(d.ID))
	b.add("Job", "%s", d.Job)
	b.add("Version", "%d", d.Version)
	b.add("Status", "%s", d.Status)
	b.addIf("Reason", d.Reason)
	if d.RevertedTo > 0 {
		b.add("Reverted To", "version %d", d.RevertedTo)
	}
	if !d.Deadline.IsZero() {
		b.add("Times Out In", "%s", duration(max(0, d.Deadline.Sub(s.Now()))))
	}
	b.add("Changed By", "%s", d.By)
	b.add("Created", "%s", f.ago(d.CreatedAt))
	s.print(b.render(s.style))
	s.section("Tasks")
	printDeploymentTasks(s, f, d)
}
