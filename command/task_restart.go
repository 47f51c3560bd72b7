package command

import (
	"context"
	"flag"
	"fmt"

	"cube/api"
)

func newTaskRestart(m *Meta) *command {
	var o runFlags
	var yes bool
	var instances slotsFlag
	return &command{
		meta: m, name: "task restart", args: "[name]", max: 1, predict: predictJobs,
		mayLoseData: true,
		jobArg:      true,
		synopsis:    "Restart a job",
		description: `
Performs a rolling restart of a job, replacing its instances according to each task's update block. If a new instance
does not become healthy, the restart stops and the remaining instances keep running. Instances that failed permanently
are started again.

To restart one task, use job/task. To restart individual instances, use -instance. A restart creates a new version and
a deployment, so you can pause it with 'cube deployment pause'. You cannot restart a job that is stopped or being
deployed. A batch job that is complete runs again. In any other batch job, completed instances are not restarted.

Like 'cube task run', this command waits for the result and uses the same exit codes.` + inProjectHelp +
			" Without a name, it asks before it restarts the directory's job.",
		example: `
$ cube task restart web
$ cube task restart -instance 0 -instance 2 shop/cart`,
		flags: func(f *flag.FlagSet) {
			f.Var(&instances, "instance", "Restart only the instance with this `number`. Can be repeated.")
			f.BoolVar(&o.json, "json", false, "Print the API response as JSON and return immediately.")
			yesForJobVar(f, &yes)
			o.declareFollow(f)
		},
		run: func(ctx context.Context, s *session, args []string) error {
			cluster, err := s.cluster()
			if err != nil {
				return err
			}
			t, err := confirmTarget(ctx, s, cluster, "restart", yes)
			if err != nil {
				return err
			}
			if t.local {
				fmt.Fprintln(s.Stderr, "A restart uses the files of the last run. To deploy edits or start what is stopped, use 'cube run"+s.repeatNamespace()+"'")
			}
			job, task := splitName(t.name)
			request := api.RestartRequest{Task: task, Instances: instances, CheckIndex: o.check.index}
			return changeJob(ctx, s, &o, "restarting", t.name,
				func(ctx context.Context, c api.Cluster, w api.WriteMeta) (*api.Registered, error) {
					return c.RestartJob(ctx, job, request, w)
				})
		},
	}
}
