package command

import (
	"context"
	"flag"
	"fmt"

	"cube/api"
)

// Exit codes for 'cube task plan'. Scripts use them to decide whether to submit the file.
const (
	exitUnchanged = 0
	exitChanges   = 1
	exitPlanError = 255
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
			input, err := s.taskFileArgument(args)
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

// printForecast prints the planned changes. The "what" string is appended to the suggested `cube task run` command and
// includes a leading space.
func printForecast(s *session, f *api.Forecast, what string) {
	printPreview(s, f.PreviewChanges)
	for i := range f.Jobs {
		j := &f.Jobs[i]
		if i > 0 {
			s.print("\n")
		}
		if !j.Changed {
			s.print(fmt.Sprintf("= job %q: %s\n", j.Name, printable(j.Summary)))
			continue
		}
		printDiff(s, j.Diff, 0, " ("+printable(j.Summary)+")")
		if len(j.NewVolumes) > 0 {
			s.print("\n")
			printNewVolumes(s, j.NewVolumes)
		}
		printEffects(s, j)
		printLosses(s, j.Losses)
	}
	for i, name := range f.Orphans {
		line := fmt.Sprintf("- job %q (no longer in any file: -prune stops it, and its data stays)", name)
		s.print("\n" + s.style.paint(red, line) + "\n")
		if i == 0 {
			what = " -prune" + what
		}
	}
	if f.Changes() || len(f.Orphans) > 0 {
		s.print(fmt.Sprintf("\nTo apply exactly this plan:\n\n    cube task run -check-index %d%s\n", f.CheckIndex,
			what))
	}
}

func printLosses(s *session, losses []api.Loss) {
	for _, l := range losses {
		warning := "Needs -accept-loss " + l.Name + ": " + l.Message
		s.print("\n" + s.style.paint(yellow, printable(warning)) + "\n")
	}
}

// printEffects prints the planned changes to each task's instances, along with any placement failures.
func printEffects(s *session, j *api.JobForecast) {
	s.section("Instances")
	for i := range j.Tasks {
		t := &j.Tasks[i]
		s.print(printable(t.Task+": "+t.Summary) + "\n")
		if t.Release != "" {
			s.print("    " + printable(t.Release) + "\n")
		}
		if t.RollOut != "" {
			s.print("    " + printable(t.RollOut) + "\n")
		}
		if t.GapWarning != "" {
			s.print("    " + s.style.paint(yellow, printable(t.GapWarning)) + "\n")
		}
		for _, line := range t.Obstacles {
			s.print(s.style.paint(yellow, printable(line)) + "\n")
		}
	}
	if j.Message != "" {
		s.print(printable(j.Message) + "\n")
	}
}
