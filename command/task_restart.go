package command

import (
	"context"
	"flag"
	"fmt"

	"cube/api"
	"cube/command/cli"
	"cube/command/submit"
	"cube/command/wait"
)

func newTaskRestart(m *cli.Meta) *cli.Command {
	var o wait.RunFlags
	var yes bool
	var instances cli.SlotsFlag
	return &cli.Command{
		Meta: m, Name: "task restart", Args: "[name]", Max: 1, Predict: cli.PredictJobs,
		MayLoseData: true,
		JobArg:      true, Scope: cli.Interrupting, DefaultsToProject: true,
		Synopsis: "Restart a job",
		Description: `
Performs a rolling restart of a job, replacing its instances according to each task's update block. If a new instance
does not become healthy, the restart stops and the remaining instances keep running. Instances that failed permanently
are started again.

To restart one task, use job/task. To restart individual instances, use -instance. A restart creates a new version and
a deployment, so you can pause it with 'cube deployment pause'. You cannot restart a job that is stopped or being
deployed. A batch job that is complete runs again. In any other batch job, completed instances are not restarted.

Like 'cube task run', this command waits for the result and uses the same exit codes.` + submit.InProjectHelp +
			" Without a name, it asks before it restarts the directory's job.",
		Example: `
$ cube task restart web
$ cube task restart -instance 0 -instance 2 shop/cart`,
		Flags: func(f *flag.FlagSet) {
			f.Var(&instances, "instance", "Restart only the instance with this `number`. Can be repeated.")
			f.BoolVar(&o.JSON, "json", false, "Print the API response as JSON and return immediately.")
			submit.YesForJobVar(f, &yes)
			o.Declare(f)
		},
		Run: func(ctx context.Context, s *cli.Session, args []string) error {
			cluster, err := s.Cluster()
			if err != nil {
				return err
			}
			if err := submit.ConfirmUnnamedJob(ctx, s, cluster, "restart", args[0], yes); err != nil {
				return err
			}
			if s.InProject {
				fmt.Fprintln(s.Stderr, "A restart uses the files of the last run. To deploy edits or start what is stopped, use 'cube run"+s.RepeatNamespace()+"'")
			}
			job, task := cli.SplitName(args[0])
			request := api.RestartRequest{Task: task, Instances: instances, CheckIndex: o.Check.Index}
			return wait.ChangeJob(ctx, s, &o, "restarting", args[0],
				func(ctx context.Context, c api.Cluster, w api.WriteMeta) (*api.Registered, error) {
					return c.RestartJob(ctx, job, request, w)
				})
		},
	}
}
