package show

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"cube/api"
	"cube/command/cli"
)

// maxSites is the number of URLs listed for a job without -verbose.
const maxSites = 5

// Jobs prints a table of jobs, or a hint if there are none. sites has the URLs of each job, and may be nil.
func Jobs(s *cli.Session, f cli.Format, jobs []*api.JobSummary, sites map[string][]string) {
	if len(jobs) == 0 {
		s.Print("No jobs. To create and run an example: cube task init && cube task run" + s.RepeatNamespace() +
			" web.hcl\n")
		return
	}
	t := cli.NewTable("Name", "Type", "Priority", "Status", "Running", "Submitted")
	t.ColorColumn(3, s.Style.State)
	if slices.ContainsFunc(jobs, func(j *api.JobSummary) bool { return len(sites[j.Name]) > 0 }) {
		t.Header = append(t.Header, "URL")
	}
	t.NoTruncate = []string{"Name", "Status", "URL"}
	t.Optional = []string{"Priority", "Type", "Submitted", "Running"}
	for _, j := range jobs {
		urls := sites[j.Name]
		first := strings.Join(urls[:min(len(urls), 1)], "")
		kind := string(j.Type)
		if j.Standby {
			kind = "standby"
		}
		t.Add(j.Name, kind, strconv.Itoa(j.Priority), j.Status, RunningOf(j), f.Ago(j.SubmittedAt), first)
		for i := 1; i < len(urls); i++ {
			if i == maxSites && !f.Verbose {
				t.Continue(fmt.Sprintf("and %d more", len(urls)-i))
				break
			}
			t.Continue(urls[i])
		}
	}
	s.PrintTable(f, t)
}

// RunningOf formats the running and desired instance counts, such as "2/3". Completed instances count as running.
func RunningOf(j *api.JobSummary) string {
	if j.Status == api.JobUnknown {
		return fmt.Sprintf("?/%d", j.Desired)
	}
	running := j.Counts.Running + j.Answering + j.Counts.Complete
	if j.Unconfirmed > 0 {
		return fmt.Sprintf("%d/%d (%d unconfirmed)", running, j.Desired, j.Unconfirmed)
	}
	showsComplete := j.Type == api.JobService || j.Counts.Queued > 0
	if showsComplete && j.Counts.Complete > 0 {
		return fmt.Sprintf("%d/%d (%d complete)", running, j.Desired, j.Counts.Complete)
	}
	return fmt.Sprintf("%d/%d", running, j.Desired)
}

// ArrayProgress counts the instances of a job array, such as "12 of 50 complete, 3 running, 35 queued".
func ArrayProgress(j *api.JobSummary) string {
	c := &j.Counts
	text := fmt.Sprintf("%d of %d complete", c.Complete, j.Desired)
	add := func(n int, state string) {
		if n > 0 {
			text += fmt.Sprintf(", %d %s", n, state)
		}
	}
	add(c.Running, "running")
	add(c.Pending+c.Preparing, "starting")
	add(c.Queued, "queued")
	add(c.Failed, "failed")
	add(c.Lost, "lost")
	add(c.Unknown, "unknown")
	return text
}

// WithoutEarlierRuns omits the queued and finished runs of periodic and parameterized jobs, except for the latest run
// of each. It also omits finished release steps and consoles.
func WithoutEarlierRuns(jobs []*api.JobSummary) []*api.JobSummary {
	latest := map[string]uint64{}
	for _, j := range jobs {
		if !j.OneOff {
			latest[j.Parent] = max(latest[j.Parent], j.CreateIndex)
		}
	}
	return slices.DeleteFunc(slices.Clone(jobs), func(j *api.JobSummary) bool {
		if j.Parent == "" {
			return false
		}
		idle := j.Stopped || j.Status == api.JobQueued || j.Status == api.JobComplete || j.Status == api.JobFailed
		latestRun := !j.OneOff && j.CreateIndex >= latest[j.Parent]
		return idle && !latestRun
	})
}
