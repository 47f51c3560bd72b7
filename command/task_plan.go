package command

import (
	"context"
	"flag"
)

func newTaskPlan(m *Meta) *command {
	var flags targetFlags
	var read readFlags
	return &command{
		meta: m, name: "task plan", args: "[file]", max: 1, predict: predictTaskFiles, readsInput: true,
		errorCode:  exitPlanError,
		namespaced: true,
		synopsis:   "Show what running a task file would change",
		description: `
Shows what 'cube task run' would change, without changing anything: the differences from the current version (+ added,
- removed, ~ changed), which instances would be replaced, how they would be updated, where new ones would run, and
what would not fit. Use - to read from standard input. Images in build blocks are built, but not uploaded. For a
directory, it also shows the jobs that are no longer in any file.

The last line is a command that runs the file only if nothing has changed since the plan.

Exit codes: 0 if there are no changes, 1 if there are, 255 on error.`,
		example: "$ cube task plan web.hcl",
		flags: func(f *flag.FlagSet) {
			flags.declare(f)
			read.declareData(f)
		},
		run: func(ctx context.Context, s *session, args []string) error {
			if err := read.check(); err != nil {
				return err
			}
			input, err := taskFileArgument(s, args)
			if err != nil {
				return err
			}
			project, err := flags.Read(ctx, s, input)
			if err != nil {
				return err
			}
			cluster, err := s.cluster()
			if err != nil {
				return err
			}
			forecast, err := project.Plan(ctx, cluster)
			if err != nil {
				return err
			}
			s.printWarnings(forecast.Warnings)
			done, err := read.emit(s, forecast)
			if err != nil {
				return err
			}
			if !done {
				printForecast(s, forecast, flags.Repeat(s, project))
			}
			if forecast.Changes() || len(forecast.Orphans) > 0 {
				return exitCode(exitChanges)
			}
			return exitCode(exitUnchanged)
		},
	}
}
