package show

import (
	"slices"

	"cube/api"
	"cube/command/cli"
)

// FailedUpdates prints a section with the updates of the given jobs that did not go live, if there are any.
func FailedUpdates(s *cli.Session, jobs []*api.JobSummary) {
	if !slices.ContainsFunc(jobs, func(j *api.JobSummary) bool { return j.FailedUpdate != nil }) {
		return
	}
	s.Section("Updates that did not go live")
	for _, j := range jobs {
		FailedUpdate(s, j)
	}
}

// FailedUpdate prints the update of a job that did not go live, if there is one.
func FailedUpdate(s *cli.Session, j *api.JobSummary) {
	u := j.FailedUpdate
	if u == nil {
		return
	}
	s.Print(s.Style.Paint(cli.Yellow, cli.Printable(j.Name+": "+u.Summary)))
	s.Print(s.Style.Paint(cli.Faint, " ("+cli.Format{Now: s.Now()}.Ago(u.At)+")") + "\n")
	s.PrintItem("  ", cli.Printable(u.Reason))
	if u.Output != nil {
		s.Print("  To see the output: " + cli.Printable(LogsCommand(u.Output.Allocation, u.Output.Part)) + "\n")
	}
}

// LogsCommand returns the command that prints the logs of one instance, or of its sidecar or hook if part is set.
func LogsCommand(allocation, part string) string {
	command := "cube logs -alloc " + cli.Format{}.ID(allocation)
	if part != "" {
		command += " -part " + part
	}
	return command
}
