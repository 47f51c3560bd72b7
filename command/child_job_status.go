package command

import (
	"fmt"
	"strings"
	"time"

	"cube/api"
	"cube/api/wording"
)

// nextRun returns a message that tells the user when or how a periodic or parameterized job will run.
func nextRun(status *api.JobStatus, hintName string, now time.Time) string {
	l := status.Launches
	if status.Job.Parameterized != nil {
		return fmt.Sprintf("To run it: cube task dispatch %s%s", hintName, requiredFlags(status.Job.Parameterized))
	}
	if l == nil || len(l.Next) == 0 {
		return "No future runs are scheduled"
	}
	return fmt.Sprintf("Next run at %s, in %s", status.Job.Periodic.Local(l.Next[0]), duration(l.Next[0].Sub(now)))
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
const maxChildJobs = 20

// printChildJobs shows the status of a periodic or parameterized job: its schedule or parameters, its last run and its
// child jobs.
func printChildJobs(s *session, f format, b *block, status *api.JobStatus) {
	l := status.Launches
	if status.Job.Parameterized != nil {
		addParameters(b, status.Job.Parameterized)
	} else {
		addSchedule(b, status)
	}
	s.print(b.render(s.style))
	if l == nil {
		return
	}
	if len(l.Next) > 0 {
		s.section("Next runs")
		for _, t := range l.Next {
			s.print(fmt.Sprintf("%s, in %s\n", status.Job.Periodic.Local(t), duration(t.Sub(s.Now()))))
		}
	}
	if len(l.Children) == 0 {
		return
	}
	s.section("Runs" + statusCounts(l.Counts))
	shown := l.Children
	if !f.verbose {
		shown = shown[:min(len(shown), maxChildJobs)]
	}
	jobs := make([]*api.JobSummary, len(shown))
	for i := range shown {
		jobs[i] = &shown[i]
	}
	printJobs(s, f, jobs)
	if more := l.Total() - len(shown); more > 0 {
		s.print("\n" +
			s.style.paint(faint, fmt.Sprintf("%d older runs not shown. To see all, run 'cube task runs %s'", more,
				s.hintName(status.Job.Name))) + "\n")
	}
}

// statusCounts formats child job counts by status, such as ": 2 complete, 1 running".
func statusCounts(counts map[string]int) string {
	var parts []string
	for _, status := range sortedKeys(counts) {
		parts = append(parts, fmt.Sprintf("%d %s", counts[status], status))
	}
	if len(parts) == 0 {
		return ""
	}
	return ": " + strings.Join(parts, ", ")
}

// addParameters adds a parameterized job's parameters to b.
func addParameters(b *block, p *api.Parameterized) {
	b.add("Payload", "%s", p.Payload)
	if p.Parallel > 0 {
		b.add("Parallel", "%d", p.Parallel)
	}
	if len(p.MetaRequired) > 0 {
		b.add("Meta required", "%s", strings.Join(p.MetaRequired, ", "))
	}
	if len(p.MetaOptional) > 0 {
		b.add("Meta optional", "%s", strings.Join(p.MetaOptional, ", "))
	}
}

// addDispatched adds a job's dispatch parameters to b.
func addDispatched(b *block, d *api.Dispatched) {
	var parts []string
	if d.ID != "" {
		parts = append(parts, "ID "+d.ID)
	}
	for _, key := range sortedKeys(d.Meta) {
		parts = append(parts, key+"="+d.Meta[key])
	}
	if len(d.Payload) > 0 {
		parts = append(parts, countOf(len(d.Payload), "byte")+" of payload")
	}
	if len(parts) > 0 {
		b.add("Dispatched", "%s", strings.Join(parts, ", "))
	}
}

// addSchedule adds a periodic job's schedule and last run to b.
func addSchedule(b *block, status *api.JobStatus) {
	j, l := status.Job, status.Launches
	zone := j.Periodic.TimeZone
	if zone == "" {
		zone = "UTC"
	}
	b.add("Schedule", "%s (%s)", strings.Join(j.Periodic.Crons, "; "), zone)
	var started time.Time // Launched doesn't know the runs that were started by hand.
	if l != nil && len(l.Children) > 0 {
		started = l.Children[0].SubmittedAt
	}
	due := j.Launched
	switch {
	case due != nil && due.Note != "" && due.Time.After(started):
		b.add("Last run", "%s, not started: %s", j.Periodic.Local(due.Time), wording.Reason(due.Note))
	case !started.IsZero():
		b.add("Last run", "%s", j.Periodic.Local(started))
	}
}
