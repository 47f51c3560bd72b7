package command

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"

	"cube/api"
)

func newTaskScale(m *Meta) *command {
	var o runFlags
	return &command{
		meta: m, name: "task scale", args: "<name> <count>", min: 1, max: 2, predict: predictJobs,
		mayLoseData: true,
		jobArg:      true,
		synopsis:    "Change a task's instance count",
		description: `
Changes a task's instance count. The remaining instances are not restarted. If the job has multiple tasks, use
job/task. Scaling does not create a new version. The next time you run the task file, the count is reset to the value
in the file.

If the task has a scale block, the count must be between its min and max, and the autoscaler continues from there.

Like 'cube task run', this command waits for the result and uses the same exit codes.` + inProjectHelp,
		example: `
$ cube task scale web 5
$ cube task scale shop/cart 3
$ cube task scale worker=2`,
		flags: o.declareFollow,
		run: func(ctx context.Context, s *session, args []string) error {
			name, number := s.typedName, args[len(args)-1]
			if len(args) == 1 {
				equals := strings.LastIndex(name, "=")
				name, number = name[:max(equals, 0)], name[equals+1:]
			}
			count, err := strconv.Atoi(number)
			if name == "" {
				return errors.New("missing argument: this command requires <name> <count>")
			}
			if err != nil || count < 0 || count > api.MaxTaskInstances {
				return fmt.Errorf("count must be between 0 and %d, got %.40q", api.MaxTaskInstances, number)
			}
			cluster, err := s.cluster()
			if err != nil {
				return err
			}
			t, err := findTarget(ctx, s, cluster, name, preferTask)
			if err != nil {
				return err
			}
			job, task := splitName(t.name)
			o.scale = &api.ScaleRequest{Task: task, Count: count, CheckIndex: o.check.index}
			return changeJob(ctx, s, &o, "scaling", t.name,
				func(ctx context.Context, c api.Cluster, w api.WriteMeta) (*api.Registered, error) {
					return c.ScaleJob(ctx, job, *o.scale, w)
				})
		},
	}
}
