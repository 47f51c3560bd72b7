package show

import (
	"fmt"

	"cube/api"
	"cube/command/cli"
)

// Forecast prints the planned changes. The "what" string is appended to the suggested `cube task run` command and
// includes a leading space.
func Forecast(s *cli.Session, f *api.Forecast, what string) {
	Preview(s, f.PreviewChanges)
	for i := range f.Jobs {
		j := &f.Jobs[i]
		if i > 0 {
			s.Print("\n")
		}
		if !j.Changed {
			s.Print(fmt.Sprintf("= job %q: %s\n", j.Name, cli.Printable(j.Summary)))
			Losses(s, j.Losses) // Another repository may have the same task file.
			continue
		}
		Diff(s, j.Diff, 0, " ("+cli.Printable(j.Summary)+")")
		if len(j.NewVolumes) > 0 {
			s.Print("\n")
			NewVolumes(s, j.NewVolumes)
		}
		printEffects(s, j)
		Losses(s, j.Losses)
	}
	for i, name := range f.Orphans {
		line := fmt.Sprintf("- job %q (no longer in any file: -prune stops it, and its data stays)", name)
		s.Print("\n" + s.Style.Paint(cli.Red, line) + "\n")
		if i == 0 {
			what = " -prune" + what
		}
	}
	if f.Downtime != "" {
		s.Print("\n" + s.Style.Paint(cli.Yellow, cli.Printable(f.Downtime)) + "\n")
	}
	if f.Changes() || len(f.Orphans) > 0 {
		s.Print(fmt.Sprintf("\nTo apply exactly this plan:\n\n    cube task run -check-index %d%s\n", f.CheckIndex,
			what))
	}
}

// Losses prints the -accept-loss flags that a change needs, with the reason for each.
func Losses(s *cli.Session, losses []api.Loss) {
	for _, l := range losses {
		warning := "Needs -accept-loss " + l.Name + ": " + l.Message
		s.Print("\n" + s.Style.Paint(cli.Yellow, cli.Printable(warning)) + "\n")
	}
}

// printEffects prints the planned changes to each task's instances, along with any placement failures.
func printEffects(s *cli.Session, j *api.JobForecast) {
	s.Section("Instances")
	for i := range j.Tasks {
		t := &j.Tasks[i]
		s.Print(cli.Printable(t.Task+": "+t.Summary) + "\n")
		if t.Release != "" {
			s.Print("    " + cli.Printable(t.Release) + "\n")
		}
		if t.RollOut != "" {
			s.Print("    " + cli.Printable(t.RollOut) + "\n")
		}
		if t.GapWarning != "" {
			s.Print("    " + s.Style.Paint(cli.Yellow, cli.Printable(t.GapWarning)) + "\n")
		}
		for _, line := range t.Obstacles {
			s.Print(s.Style.Paint(cli.Yellow, cli.Printable(line)) + "\n")
		}
	}
	if j.Message != "" {
		s.Print(cli.Printable(j.Message) + "\n")
	}
}

// Preview says how a preview differs from its files. It prints nothing for other namespaces.
func Preview(s *cli.Session, changes []string) {
	if !api.IsPreview(s.Flags.Namespace) {
		return
	}
	fmt.Fprintf(s.Stderr, "Preview %s is deleted with its data %d days after its last run\n", s.Flags.Namespace,
		int(api.PreviewLifetime.Hours()/24))
	for _, change := range changes {
		fmt.Fprintln(s.Stderr, "    "+cli.Printable(change))
	}
}
