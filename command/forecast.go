package command

import (
	"fmt"

	"cube/api"
)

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

// printPreview says how a preview differs from its files. It prints nothing for other namespaces.
func printPreview(s *session, changes []string) {
	if !api.IsPreview(s.general.namespace) {
		return
	}
	fmt.Fprintf(s.Stderr, "Preview %s is deleted with its data %d days after its last run\n", s.general.namespace,
		int(api.PreviewLifetime.Hours()/24))
	for _, change := range changes {
		fmt.Fprintln(s.Stderr, "    "+printable(change))
	}
}
