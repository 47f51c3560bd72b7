package command

import (
	"context"
	"flag"
	"fmt"

	"cube/api"
	"cube/command/cli"
)

// newDeploymentChanges returns the commands that change a deployment.
func newDeploymentChanges(m *cli.Meta) []*cli.Command {
	return []*cli.Command{
		newDeploymentChange(m, api.DeploymentPause, "Pause a deployment",
			"Pauses a deployment until you run 'cube deployment resume'. Updates in progress are allowed to finish. If an instance of the old version is lost, its replacement also runs the old version. A deployment fails if it stays paused for 24 hours."),
		newDeploymentChange(m, api.DeploymentResume, "Resume a deployment",
			"Resumes a paused deployment, or retries a failed one if its version is still the current version. Its deadlines are reset."),
		newDeploymentChange(m, api.DeploymentPromote, "Promote the canaries of a deployment",
			"Promotes the canaries of a deployment: they replace the old instances, and the remaining instances are updated. All canaries must be healthy."),
		newDeploymentChange(m, api.DeploymentFail, "Mark a deployment as failed",
			"Stops a deployment and marks it as failed. The job reverts to its last stable version if that is safe, or as its auto_revert says. Otherwise, new instances that are running alongside the old ones are stopped, and all others keep running."),
	}
}

func newDeploymentChange(m *cli.Meta, action, synopsis, description string) *cli.Command {
	var reason string
	var read cli.ReadFlags
	return &cli.Command{
		Meta: m, Name: "deployment " + action, Args: "<deployment>", Min: 1, Max: 1, Predict: cli.PredictJobs,
		MayLoseData: action == "fail", // It may roll back.
		JobArg:      true, Scope: cli.ChangesJob,
		Synopsis: synopsis,
		Description: description +
			"\n\n<deployment> is a deployment ID or ID prefix. Use a job name to select the job's latest deployment.",
		Example: "$ cube deployment " + action + " web",
		Flags: func(f *flag.FlagSet) {
			f.StringVar(&reason, "reason", "", "Record a `reason` for the change.")
			read.Declare(f)
		},
		Run: func(ctx context.Context, s *cli.Session, args []string) error {
			if err := read.Check(); err != nil {
				return err
			}
			cluster, err := s.Cluster()
			if err != nil {
				return err
			}
			d, err := cli.Write(ctx, s, func(ctx context.Context, w api.WriteMeta) (*api.DeploymentView, error) {
				return cluster.ChangeDeployment(ctx, args[0], api.DeploymentAction{Action: action, Reason: reason}, w)
			})
			if err != nil {
				return cli.Failed(err, "updating deployment %q", args[0])
			}
			if done, err := read.Emit(s, d); done {
				return err
			}
			s.Print(fmt.Sprintf("Deployment of job %q version %d is now %s\n", d.Job, d.Version, d.Status))
			return nil
		},
	}
}
