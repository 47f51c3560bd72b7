package command

import (
	"context"
	"flag"
	"fmt"

	"cube/api"
)

// newDeploymentChanges returns the commands that change a deployment.
func newDeploymentChanges(m *Meta) []*command {
	return []*command{
		newDeploymentChange(m, api.DeploymentPause, "Pause a deployment",
			"Pauses a deployment until you run 'cube deployment resume'. Updates in progress are allowed to finish. If an instance of the old version is lost, its replacement also runs the old version. A deployment fails if it stays paused for 24 hours."),
		newDeploymentChange(m, api.DeploymentResume, "Resume a deployment",
			"Resumes a paused deployment, or retries a failed one if its version is still the current version. Its deadlines are reset."),
		newDeploymentChange(m, api.DeploymentPromote, "Promote the canaries of a deployment",
			"Promotes the canaries of a deployment: they replace the old instances, and the remaining instances are updated. All canaries must be healthy."),
		newDeploymentChange(m, api.DeploymentFail, "Mark a deployment as failed",
			"Stops a deployment and marks it as failed. With auto_revert, the job reverts to its last stable version. Otherwise, new instances that are running alongside the old ones are stopped, and all others keep running."),
	}
}

func newDeploymentChange(m *Meta, action, synopsis, description string) *command {
	var reason string
	var read readFlags
	return &command{
		meta: m, name: "deployment " + action, args: "<deployment>", min: 1, max: 1, predict: predictJobs,
		mayLoseData: action == "fail", // It may roll back.
		jobArg:      true,
		synopsis:    synopsis,
		description: description +
			"\n\n<deployment> is a deployment ID or ID prefix. Use a job name to select the job's latest deployment.",
		example: "$ cube deployment " + action + " web",
		flags: func(f *flag.FlagSet) {
			f.StringVar(&reason, "reason", "", "Record a `reason` for the change.")
			read.declare(f)
		},
		run: func(ctx context.Context, s *session, args []string) error {
			if err := read.check(); err != nil {
				return err
			}
			cluster, err := s.cluster()
			if err != nil {
				return err
			}
			d, err := write(ctx, s, func(ctx context.Context, w api.WriteMeta) (*api.DeploymentView, error) {
				return cluster.ChangeDeployment(ctx, args[0], api.DeploymentAction{Action: action, Reason: reason}, w)
			})
			if err != nil {
				return failed(err, "updating deployment %q", args[0])
			}
			if done, err := read.emit(s, d); done {
				return err
			}
			s.print(fmt.Sprintf("Deployment of job %q version %d is now %s\n", d.Job, d.Version, d.Status))
			return nil
		},
	}
}
