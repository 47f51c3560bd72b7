package command

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"

	"cube/api"
	"cube/command/cli"
	"cube/command/submit"
	"cube/command/wait"
)

func newTaskScale(m *cli.Meta) *cli.Command {
	var o wait.RunFlags
	return &cli.Command{
		Meta: m, Name: "task scale", Args: "<name> <count>", Min: 1, Max: 2, Predict: cli.PredictJobs,
		MayLoseData: true,
		Namespaced:  true,
		Synopsis:    "Change a task's instance count",
		Description: `
Changes a task's instance count. The remaining instances are not restarted. If the job has multiple tasks, use
job/task. Scaling does not create a new version. The next time you run the task file, the count is reset to the value
in the file.

If the task has a scale block, the count must be between its min and max, and the autoscaler continues from there.

Like 'cube task run', this command waits for the result and uses the same exit codes.` + submit.InProjectHelp,
		Example: `
$ cube task scale web 5
$ cube task scale shop/cart 3
$ cube task scale worker=2`,
		Flags: o.Declare,
		Run: func(ctx context.Context, s *cli.Session, args []string) error {
			name, number := args[0], args[len(args)-1]
			if len(args) == 1 {
				equals := strings.LastIndex(name, "=")
				name, number = name[:max(equals, 0)], name[equals+1:]
			}
			count, ok := parseInstanceCount(number)
			if name == "" {
				return errors.New("missing argument: this command requires <name> <count>")
			}
			if !ok {
				return fmt.Errorf("count must be between 0 and %d, got %.40q", api.MaxTaskInstances, number)
			}
			t, err := submit.FindTarget(ctx, s, name, cli.OneTask)
			if err != nil {
				return err
			}
			job, task := cli.SplitName(t.Name)
			o.Scale = &api.ScaleRequest{Task: task, Count: count, CheckIndex: o.Check.Index}
			return wait.ChangeJob(ctx, s, &o, "scaling", t.Name,
				func(ctx context.Context, c api.Cluster, w api.WriteMeta) (*api.Registered, error) {
					return c.ScaleJob(ctx, job, *o.Scale, w)
				})
		},
	}
}

// parseInstanceCount parses a number from 0 to api.MaxTaskInstances.
func parseInstanceCount(text string) (count int, ok bool) {
	count, err := strconv.Atoi(text)
	if err != nil {
		return 0, false
	}
	return count, count >= 0 && count <= api.MaxTaskInstances
}
