package command

import (
	"context"
	"flag"

	"cube/command/cli"
	"cube/command/show"
	"cube/command/submit"
)

func newTaskPlan(m *cli.Meta) *cli.Command {
	var flags submit.Flags
	var read cli.ReadFlags
	return &cli.Command{
		Meta: m, Name: "task plan", Args: "[file]", Max: 1, Predict: cli.PredictTaskFiles, ReadsInput: true,
		ErrorCode:  cli.ExitPlanError,
		Namespaced: true,
		Synopsis:   "Show what running a task file would change",
		Description: `
Shows what 'cube task run' would change, without changing anything: the differences from the current version (+ added,
- removed, ~ changed), which instances would be replaced, how they would be updated, where new ones would run, and
what would not fit. Use - to read from standard input. Images in build blocks are built, but not uploaded. For a
directory, it also shows the jobs that are no longer in any file.

The last line is a command that runs the file only if nothing has changed since the plan.

Exit codes: 0 if there are no changes, 1 if there are, 255 on error.`,
		Example: "$ cube task plan web.hcl",
		Flags: func(f *flag.FlagSet) {
			flags.Declare(f)
			read.DeclareData(f)
		},
		Run: func(ctx context.Context, s *cli.Session, args []string) error {
			if err := read.Check(); err != nil {
				return err
			}
			input, err := submit.FindSource(s, args)
			if err != nil {
				return err
			}
			s.Brief = true
			project, err := flags.Read(ctx, s, input)
			if err != nil {
				return err
			}
			cluster, err := s.Cluster()
			if err != nil {
				return err
			}
			forecast, err := project.Plan(ctx, cluster)
			if err != nil {
				return err
			}
			s.PrintWarnings(forecast.Warnings)
			done, err := read.Emit(s, forecast)
			if err != nil {
				return err
			}
			if !done {
				show.Forecast(s, forecast, flags.Repeat(s, project))
			}
			if forecast.Changes() || len(forecast.Orphans) > 0 {
				return cli.ExitCode(cli.ExitChanges)
			}
			return cli.ExitCode(cli.ExitUnchanged)
		},
	}
}
