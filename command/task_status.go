package command

import (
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
Lists all jobs, and the cluster's problems.

Given a job name (or job/task), shows the job's instances, why any of them are not running, recent events, and the last
log lines of failing instances. Each instance is followed by the one it replaced. With -verbose,
all earlier instances are listed.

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
			show.Jobs(s, read.Format(s), shown)
			if n := len(jobs) - len(shown); n > 0 {
				s.Print("\n" + s.Style.Paint(cli.Faint, cli.CountOf(n, "earlier run")+" not shown. Use -all") + "\n")
			}
			printAllProblems(ctx, s, cluster, answered)
			return nil
		},
	}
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
	current, _ := show.CurrentInstances(status)
	failing, more := show.NewestFailing(current, s.Now())
	failing = append(failing, show.FailedReleases(status, status.Job.Version)...)
	outputs := show.ReadLastOutputs(ctx, cluster, failing)
	if done, err := read.Emit(s, jobReport{status, used.UsageReport, events, outputs}); done {
		return err
	}
	f := read.Format(s)
	printJob(s, f, status, used)
	if len(status.LostSecrets) > 0 {
		s.Section("Lost secrets")
		s.Print(cli.PrintableLines(strings.Join(status.LostSecrets, "\n")) + "\n")
	}
	show.Refusals(s, status.Refusals)
	problems := awaitProblems()
	show.Problems(s, problems.Problems, problems.More)
	show.RecentEvents(s, f, events)
	show.LastOutputs(s, outputs, more)
	printSeeAlso(s, name, len(outputs) > 0)
	return nil
}

func printJob(s *cli.Session, f cli.Format, status *api.JobStatus, used show.Usage) {
	j, sum := status.Job, &status.Summary
	var b cli.Block
	b.Add("Name", "%s", j.Name)
	b.Add("Type", "%s", j.Type)
	b.Add("Status", "%s", sum.Status)
	b.Add("Version", "%d", j.Version)
	b.Add("Priority", "%d", j.Priority)
	b.Add("Datacenters", "%s", orAny(j.Datacenters))
	if j.Parent != "" {
		b.Add("Parent", "%s", j.Parent)
	}
	if j.Dispatched != nil {
		show.AddDispatched(&b, j.Dispatched)
	}
	addAPIRoles(&b, j)
	if j.Launches() {
		b.Add("Submitted", "%s", f.Ago(j.SubmittedAt))
		show.ChildJobs(s, f, &b, status)
		return
	}
	switch {
	case j.Run.Queued:
		b.Add("Progress", "%s", cli.Printable(status.Readiness.Summary))
	case j.IsArray() && !j.Stopped:
		b.Add("Progress", "%s", show.ArrayProgress(sum))
	default:
		b.Add("Running", "%s", show.RunningOf(sum))
	}
	if wording.ShowsHealth(status) && sum.Status != api.JobUnknown {
		b.Add("Healthy", "%d/%d", sum.Healthy, sum.Desired-sum.Counts.Complete)
	}
	b.Add("Submitted", "%s", f.Ago(j.SubmittedAt))
	show.AddAddresses(&b, status)
	show.AddHostAccess(&b, status.Job)
	s.Print(b.Render(s.Style))

	if e := status.Evaluation; e != nil && !j.Stopped {
		lines := show.ExplanationsAt(e.Explanations, f.Now)
		if e.Status == api.EvalFailed {
			lines = append(lines, "The scheduler failed: "+cli.Printable(wording.Reason(e.Message)))
		}
		if len(lines) > 0 {
			s.Section("Not placed")
			s.Print(strings.Join(lines, "\n") + "\n")
		}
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
	shown, hidden := status.Allocations, 0
	if !f.Verbose {
		shown, hidden = show.CurrentInstances(status)
	}
	used.Job = j
	for _, task := range show.TasksOf(shown) {
		s.Section("Instances of " + cli.Printable(task))
		instances := show.InstancesOf(shown, task)
		show.Instances(s, f, instances, show.HasHealthColumn(j.Task(task), instances), used)
	}
	for _, note := range used.Notes() {
		s.Print(note + "\n")
	}
	if hidden > 0 {
		note := cli.CountOf(hidden, "earlier instance") + " not shown. Use -verbose to list all"
		s.Print("\n" + s.Style.Paint(cli.Faint, note) + "\n")
	}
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
func printSeeAlso(s *cli.Session, name string, logs bool) {
	commands := []string{"explain", "timeline"}
	if logs {
		commands = append(commands, "logs")
	}
	for i, c := range commands {
		commands[i] = "cube task " + c + " " + s.HintName(name)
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
