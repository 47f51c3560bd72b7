package command

import (
	"cmp"
	"context"
	"flag"
	"fmt"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"cube/api"
	"cube/api/wording"
	"cube/command/cli"
	"cube/command/show"
)

func newTaskStatus(m *cli.Meta) *cli.Command {
	var read cli.ReadFlags
	var all bool
	return &cli.Command{
		Meta: m, Name: "task status", Args: "[name]", Max: 1, Predict: cli.PredictJobs,
		JobArg:   true,
		Synopsis: "List jobs, or show one job and its instances",
		Description: `
Lists all jobs with their URLs, the cluster's problems, and the updates that did not go live.

Given a job name (or job/task), shows its problems, URL, commit and instances, and the last output of those that fail.
With -verbose, it adds earlier instances, the deployment, release steps and recent events.

If the cluster has no leader, the status of whatever was running is "unknown".`,
		Example: `
$ cube task status
$ cube task status web`,
		Flags: func(f *flag.FlagSet) {
			read.Declare(f)
			f.BoolVar(&all, "all", false, "Also list previous runs of periodic and parameterized jobs.")
		},
		Run: func(ctx context.Context, s *cli.Session, args []string) error {
			if err := read.Check(); err != nil {
				return err
			}
			cluster, err := s.Cluster()
			if err != nil {
				return err
			}
			if len(args) == 1 {
				return jobDetail(ctx, s, cluster, &read, args[0])
			}
			var answered api.Query // If there is no leader, the next read must not wait for one again.
			jobs, err := cli.QueryList(ctx, s, &read, cluster, api.CapRead,
				func(ctx context.Context, q api.Query) ([]*api.JobSummary, api.ReadMeta, error) {
					answered = q
					return cluster.ListJobs(ctx, q)
				})
			if err != nil {
				return cli.Failed(err, "listing jobs")
			}
			jobs = s.JobsInNamespace(jobs)
			if done, err := read.Emit(s, jobs); done {
				return err
			}
			shown := jobs
			if !all {
				shown = show.WithoutEarlierRuns(jobs)
			}
			if len(jobs) == 0 {
				if why := whyPreviewIsEmpty(ctx, s, cluster, answered); why != "" {
					s.Print(why)
					return nil
				}
			}
			var sites map[string][]string
			if len(shown) > 0 {
				sites = readSites(ctx, s, cluster, answered)
			}
			show.Jobs(s, read.Format(s), shown, sites)
			if n := countRuns(jobs) - countRuns(shown); n > 0 {
				s.Print("\n" + s.Style.Paint(cli.Faint, cli.CountOf(n, "earlier run")+" not shown. Use -all") + "\n")
			}
			printAllProblems(ctx, s, cluster, answered)
			show.FailedUpdates(s, shown)
			return nil
		},
	}
}

// readSites returns the URLs of each job.
func readSites(ctx context.Context, s *cli.Session, cluster api.Cluster, q api.Query) map[string][]string {
	ctx, cancel := context.WithTimeout(ctx, problemsWait)
	defer cancel()
	routes, _, err := cluster.ListRoutes(ctx, q)
	s.WarnIfUnknown("the URLs", err)
	sites := map[string][]string{}
	for _, v := range routes {
		if !v.Stopped {
			sites[v.Job] = append(sites[v.Job], cmp.Or(v.URL, v.Name))
		}
	}
	return sites
}

// problemsWait is how long 'cube status' waits for the cluster's problems after it has listed the jobs.
const problemsWait = 10 * time.Second

// printAllProblems prints the cluster's problems. If it can't get them, that is a problem too.
func printAllProblems(ctx context.Context, s *cli.Session, cluster api.Cluster, q api.Query) {
	ctx, cancel := context.WithTimeout(ctx, problemsWait)
	defer cancel()
	status, _, err := cluster.ClusterStatus(ctx, q)
	if err != nil {
		if ctx.Err() != nil {
			err = fmt.Errorf("no answer within %s", problemsWait)
		}
		unknown := api.Problem{
			Severity: api.SeverityWarning,
			Summary:  "The cluster's problems are unknown",
			Reason:   "Failed to read them: " + err.Error() + ".",
			Hint:     "To try again, run 'cube cluster status'.",
		}
		show.Problems(s, []api.Problem{unknown}, 0)
		return
	}
	problems := slices.DeleteFunc(status.Problems, func(p api.Problem) bool { return p.Job != "" && !s.Lists(p.Job) })
	show.Problems(s, problems, status.MoreProblems)
}

// jobReport is the -json and -t output for a single job.
type jobReport struct {
	*api.JobStatus
	Usage  *api.UsageReport  `json:",omitempty"`
	Events []*api.EventView  `json:",omitempty"` // the latest events, newest last
	Output []show.LastOutput `json:",omitempty"` // last output of failing instances
}

func jobDetail(ctx context.Context, s *cli.Session, cluster api.Cluster, read *cli.ReadFlags, name string) error {
	job, task := cli.SplitName(name)
	awaitUsage := show.ReadUsageAsync(ctx, s, cluster, api.UsageQuery{Jobs: []string{job}, Stale: read.Stale})
	awaitTimeline := readTimelineAsync(ctx, s, cluster, read, job)
	awaitProblems := readProblemsAsync(ctx, s, cluster, read, api.ProblemFilter{Job: job})
	status, err := cli.Query(ctx, s, read,
		func(ctx context.Context, q api.Query) (*api.JobStatus, api.ReadMeta, error) {
			status, meta, err := cluster.Job(ctx, job, q)
			if err == nil {
				status, err = status.OnlyTask(task)
			}
			return status, meta, err
		})
	if err != nil {
		return cli.Failed(err, "reading the status of %q", name)
	}
	used := awaitUsage()
	timeline := awaitTimeline()
	events := latestEvents(filterByTask(timeline, task))
	failing, more := show.NewestFailing(show.CurrentInstances(status), s.Now())
	failing = append(failing, show.FailedReleases(status, status.Job.Version)...)
	outputs := show.ReadLastOutputs(ctx, cluster, failing)
	if done, err := read.Emit(s, jobReport{status, used.UsageReport, events, outputs}); done {
		return err
	}
	f := read.Format(s)
	problems := awaitProblems()
	show.LeadingProblems(s, problems.Problems, problems.More)
	if status.Summary.FailedUpdate != nil {
		show.FailedUpdate(s, &status.Summary)
		s.Print("\n")
	}
	if f.Verbose {
		printJob(s, f, status, used)
		show.RecentEvents(s, f, events)
	} else {
		printBriefJob(s, f, status, used, problems.Problems)
		printKills(s, f, status, events)
	}
	if len(status.LostSecrets) > 0 {
		s.Section("Lost secrets")
		s.Print(cli.PrintableLines(strings.Join(status.LostSecrets, "\n")) + "\n")
	}
	show.Refusals(s, status.Refusals)
	show.LastOutputs(s, outputs, more)
	printSeeAlso(s, f, name, len(outputs) > 0)
	return nil
}

// printJob prints all that is known about a job, for -verbose.
func printJob(s *cli.Session, f cli.Format, status *api.JobStatus, used show.Usage) {
	j, sum := status.Job, &status.Summary
	var b cli.Block
	b.Add("Name", "%s", j.Name)
	b.Add("Type", "%s", j.Type)
	b.Add("Status", "%s", sum.Status)
	b.Add("Version", "%d", j.Version)
	b.Add("Priority", "%d", j.Priority)
	b.Add("Datacenters", "%s", orAny(j.Datacenters))
	b.AddIf("Commit", commitText(j))
	addOrigin(&b, j)
	addAPIRoles(&b, j)
	if j.Launches() {
		b.Add("Submitted", "%s", f.Ago(j.SubmittedAt))
		show.ChildJobs(s, f, &b, status)
		return
	}
	addProgress(&b, status)
	if wording.ShowsHealth(status) && sum.Status != api.JobUnknown {
		b.Add("Healthy", "%d/%d", sum.Healthy, sum.Desired-sum.Counts.Complete)
	}
	b.Add("Submitted", "%s", f.Ago(j.SubmittedAt))
	show.AddInternalAddresses(&b, status)
	show.AddPublicAddresses(&b, status)
	show.AddHostAccess(&b, status.Job)
	show.AddStandbys(&b, status)
	s.Print(b.Render(s.Style))

	if lines := notPlacedLines(f, status); len(lines) > 0 {
		s.Section("Not placed")
		s.Print(strings.Join(lines, "\n") + "\n")
	}
	if d := status.Deployment; d != nil {
		s.Section(fmt.Sprintf("Deployment %s: %s", f.ID(d.ID), d.Status))
		if d.Status != api.DeploymentSuccessful {
			show.DeploymentTasks(s, f, d)
		}
		if d.Reason != "" {
			s.Print(cli.Printable(d.Reason) + "\n")
		}
	}
	show.Releases(s, f, status.Releases)
	printAutoscaling(s, f, status.Autoscaling)
	used.Job = j
	for _, task := range show.TasksOf(status.Allocations) {
		s.Section("Instances of " + cli.Printable(task))
		instances := show.InstancesOf(status.Allocations, task)
		show.Instances(s, f, instances, show.HasHealthColumn(j.Task(task), instances), used)
	}
	for _, note := range used.Notes() {
		s.Print(note + "\n")
	}
}

// addOrigin adds what has launched a run.
func addOrigin(b *cli.Block, j *api.Job) {
	b.AddIf("Parent", j.Parent)
	if j.Dispatched != nil {
		show.AddDispatched(b, j.Dispatched)
	}
}

func addProgress(b *cli.Block, status *api.JobStatus) {
	switch {
	case status.Job.Run.Queued:
		b.Add("Progress", "%s", status.Readiness.Summary)
	case status.Job.IsArray() && !status.Job.Stopped:
		b.Add("Progress", "%s", show.ArrayProgress(&status.Summary))
	default:
		b.Add("Running", "%s", show.RunningOf(&status.Summary))
	}
}

// notPlacedLines explains why instances of the job have no node.
func notPlacedLines(f cli.Format, status *api.JobStatus) []string {
	e := status.Evaluation
	if e == nil || status.Job.Stopped {
		return nil
	}
	lines := show.ExplanationsAt(e.Explanations, f.Now)
	if e.Status == api.EvalFailed {
		lines = append(lines, "The scheduler failed: "+cli.Printable(wording.Reason(e.Message)))
	}
	return lines
}

func printAutoscaling(s *cli.Session, f cli.Format, tasks []api.AutoscaleStatus) {
	for _, t := range tasks {
		s.Section("Autoscaling for " + cli.Printable(t.Task))
		var b cli.Block
		b.Add("Policy", "%s", t.Policy)
		if t.Decision != "" {
			b.Add("Last decision", "%s, %s", t.Decision, f.Ago(t.DecidedAt))
		}
		s.Print(b.Render(s.Style))
	}
}

func orAny(names []string) string {
	if len(names) == 0 {
		return "any"
	}
	return strings.Join(names, ", ")
}

// readTimelineAsync fetches the job's timeline in the background and returns a function that waits for the result. The
// result is nil on error.
func readTimelineAsync(ctx context.Context, s *cli.Session, cluster api.Cluster, read *cli.ReadFlags,
	job string) func() []*api.EventView {
	var events []*api.EventView
	var g errgroup.Group
	g.Go(func() (err error) {
		events, _, err = cluster.JobTimeline(ctx, job, api.Query{Stale: read.Stale})
		if cli.LeaderUnavailable(err) && !read.Stale {
			events, _, err = cluster.JobTimeline(ctx, job, api.Query{Stale: true})
		}
		return err
	})
	return func() []*api.EventView {
		if err := g.Wait(); err != nil {
			s.WarnIfUnknown("the recent events", err)
			return nil
		}
		return events
	}
}

// latestEvents returns the latest events.
func latestEvents(events []*api.EventView) []*api.EventView {
	return events[max(0, len(events)-recentEvents):]
}

// printSeeAlso suggests related commands for a job or task.
func printSeeAlso(s *cli.Session, f cli.Format, name string, failing bool) {
	commands := []string{"cube status -verbose"}
	if f.Verbose {
		commands = []string{"cube task explain", "cube task timeline"}
	}
	if failing {
		commands = append(commands, "cube logs")
	}
	for i := range commands {
		commands[i] += " " + s.HintName(name)
	}
	s.Print("\n" + s.Style.Paint(cli.Faint, cli.Printable("See also: "+strings.Join(commands, ", "))) + "\n")
}

// addAPIRoles adds the tasks that may use the API to b.
func addAPIRoles(b *cli.Block, j *api.Job) {
	for _, t := range j.Tasks {
		if t.API != nil {
			b.Add("API role", "%s, for task %s", t.API.Role, t.Name)
		}
	}
}

// recentEvents is the number of events shown in the job status output. 'cube task timeline' shows the full list.
const recentEvents = 5

// countRuns leaves out the jobs of standbys, which nobody has run.
func countRuns(jobs []*api.JobSummary) (n int) {
	for _, j := range jobs {
		if !j.Standby {
			n++
		}
	}
	return n
}
