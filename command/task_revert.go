package command

import (
	"context"

	"cube/api"
)

func newTaskRevert(m *Meta) *command {
	var o runFlags
	return &command{
		meta: m, name: "task revert", args: "<name> [version]", min: 1, max: 2, predict: predictJobs,
		mayLoseData: true,
		jobArg:      true,
		synopsis:    "Revert a job to an earlier version",
		description: `
Reverts a job to an earlier version by resubmitting it as a new version. By default, this is the latest stable version
that differs from the current one. A version is stable if its deployment succeeded. To choose another version, specify
a version number, a tag or 'previous'. 'cube task history' lists all versions. Reverting a stopped job also starts it.

Like 'cube task run', this command waits for the result and uses the same exit codes.`,
		example: `
$ cube task revert web
$ cube task revert web 3`,
		flags: o.declareFollow,
		run: func(ctx context.Context, s *session, args []string) error {
			to := ""
			if len(args) == 2 {
				to = args[1]
			}
			return changeJob(ctx, s, &o, "reverting", args[0],
				func(ctx context.Context, c api.Cluster, w api.WriteMeta) (*api.Registered, error) {
					return c.RevertJob(ctx, args[0], api.RevertRequest{To: to, CheckIndex: o.check.index}, w)
				})
		},
	}
}
