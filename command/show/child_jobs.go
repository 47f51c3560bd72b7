package show

import (
	"fmt"
	"strings"
	"time"

	"cube/api"
	"cube/api/wording"
	"cube/command/cli"
)

// NextRun returns a message that tells the user when or how a periodic or parameterized job will run.
func NextRun(status *api.JobStatus, hintName string, now time.Time) string {
	l := status.Launches
	if status.Job.Parameterized != nil {
		return fmt.Sprintf("To run it: cube task dispatch %s%s", hintName, requiredFlags(status.Job.Parameterized))
	}
	if l == nil || len(l.Next) == 0 {
		return "No future runs are scheduled"
	}
	return fmt.Sprintf("Next run at %s, in %s", status.Job.Periodic.Local(l.Next[0]), cli.Duration(l.Next[0].Sub(now)))
}

// requiredFlags returns the flags needed to dispatch the job.
func requiredFlags(p *api.Parameterized) string {
	out := ""
	for _, key := range p.MetaRequired {
		out += " -meta " + key + "=..."
	}
	if p.Payload == api.PayloadRequired {
		out += " -payload FILE"
	}
	return out
}

// maxChildJobs is the number of child jobs listed without -verbose.
const maxChildJobs = 10

// ChildJobs shows the status of a periodic or parameterized job: its schedule or parameters, its last run and its
// child jobs.
func ChildJobs(s *cli.Session, f cli.Format, b *cli.Block, status *api.JobStatus) {
	l := status.Launches
	if status.Job.Parameterized != nil {
		addParameters(b, status.Job.Parameterized)
	} else {
		addSchedule(b, status)
	}
	hasNext := l != nil && len(l.Next) > 0
	nextRun := func(t time.Time) string {
		return status.Job.Periodic.Local(t) + ", in " + cli.Duration(t.Sub(s.Now()))
	}
	if hasNext && !f.Verbose {
		b.Add("Next run", "%s", nextRun(l.Next[0]))
	}
	s.Print(b.Render(s.Style))
	if l == nil {
		return
	}
	if hasNext && f.Verbose {
		s.Section("Next runs")
		for _, t := range l.Next {
			s.Print(nextRun(t) + "\n")
		}
	}
	if len(l.Children) == 0 {
		return
	}
	s.Section("Runs" + StatusCounts(l.Counts))
	shown := l.Children
	if !f.Verbose {
		shown = shown[:min(len(shown), maxChildJobs)]
	}
	jobs := make([]*api.JobSummary, len(shown))
	for i := range shown {
		jobs[i] = &shown[i]
	}
	Jobs(s, f, jobs, nil)
	if more := l.Total() - len(shown); more > 0 {
		name := s.HintName(status.Job.Name)
		note := fmt.Sprintf("%d older runs not shown. To see all, run 'cube task runs %s'", more, name)
		s.Print("\n" + s.Style.Paint(cli.Faint, note) + "\n")
	}
}

// StatusCounts formats child job counts by status, such as ": 2 complete, 1 running".
func StatusCounts(counts map[string]int) string {
	var parts []string
	for _, status := range cli.SortedKeys(counts) {
		parts = append(parts, fmt.Sprintf("%d %s", counts[status], status))
	}
	if len(parts) == 0 {
		return ""
	}
	return ": " + strings.Join(parts, ", ")
}

// addParameters adds a parameterized job's parameters to b.
func addParameters(b *cli.Block, p *api.Parameterized) {
	b.Add("Payload", "%s", p.Payload)
	if p.Parallel > 0 {
		b.Add("Parallel", "%d", p.Parallel)
	}
	if len(p.MetaRequired) > 0 {
		b.Add("Meta required", "%s", strings.Join(p.MetaRequired, ", "))
	}
	if len(p.MetaOptional) > 0 {
		b.Add("Meta optional", "%s", strings.Join(p.MetaOptional, ", "))
	}
}

// AddDispatched adds a job's dispatch parameters to b.
func AddDispatched(b *cli.Block, d *api.Dispatched) {
	var parts []string
	if d.ID != "" {
		parts = append(parts, "ID "+d.ID)
	}
	for _, key := range cli.SortedKeys(d.Meta) {
		parts = append(parts, key+"="+d.Meta[key])
	}
	if len(d.Payload) > 0 {
		parts = append(parts, cli.CountOf(len(d.Payload), "byte")+" of payload")
	}
	if len(parts) > 0 {
		b.Add("Dispatched", "%s", strings.Join(parts, ", "))
	}
}

// addSchedule adds a periodic job's schedule and last run to b.
func addSchedule(b *cli.Block, status *api.JobStatus) {
	j, l := status.Job, status.Launches
	zone := j.Periodic.TimeZone
	if zone == "" {
		zone = "UTC"
	}
	b.Add("Schedule", "%s (%s)", strings.Join(j.Periodic.Crons, "; "), zone)
	var started time.Time // Launched doesn't know the runs that were started by hand.
	if l != nil && len(l.Children) > 0 {
		started = l.Children[0].SubmittedAt
	}
	due := j.Launched
	skipped := due != nil && due.Note != ""
	switch {
	case skipped && due.Time.After(started):
		b.Add("Last run", "%s, not started: %s", j.Periodic.Local(due.Time), wording.Reason(due.Note))
	case !started.IsZero():
		b.Add("Last run", "%s", j.Periodic.Local(started))
	}
}
