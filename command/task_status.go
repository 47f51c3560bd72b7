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
)

func newTaskStatus(m *Meta) *command {
	var read readFlags
	var all bool
	return &command{
		meta: m, name: "task status", args: "[name]", max: 1, predict: predictJobs,
		jobArg:   true,
		synopsis: "List jobs, or show one job and its instances",
		description: `
Lists all jobs, and the cluster's problems.

Given a job name (or job/task), shows the job's instances, why any of them are not running, recent events, and the last
log lines of failing instances. Each instance is followed by the one it replaced. With -verbose,
all earlier instances are listed.

If the cluster has no leader, the command shows the last known state and a warning.`,
		example: `
$ cube task status
$ cube task status web`,
		flags: func(f *flag.FlagSet) {
			read.declare(f)
			f.BoolVar(&all, "all", false, "Also list previous runs of periodic and parameterized jobs.")
		},
		run: func(ctx context.Context, s *session, args []string) error {
			if err := read.check(); err != nil {
				return err
			}
			cluster, err := s.cluster()
			if err != nil {
				return err
			}
			if len(args) == 1 {
				return jobDetail(ctx, s, cluster, &read, args[0])
			}
			var answered api.Query // If there is no leader, the next read must not wait for one again.
			jobs, err := queryList(ctx, s, &read, cluster, api.CapRead,
				func(ctx context.Context, q api.Query) ([]*api.JobSummary, api.ReadMeta, error) {
					answered = q
					return cluster.ListJobs(ctx, q)
				})
			if err != nil {
				return failed(err, "listing jobs")
			}
			jobs = s.jobsInNamespace(jobs)
			if done, err := read.emit(s, jobs); done {
				return err
			}
			shown := jobs
			if !all {
				shown = withoutEarlierRuns(jobs)
			}
			if len(jobs) == 0 {
				if why := whyPreviewIsEmpty(ctx, s, cluster, answered); why != "" {
					s.print(why)
					return nil
				}
			}
			printJobs(s, read.format(s), shown)
			if n := len(jobs) - len(shown); n > 0 {
				s.print("\n" + s.style.paint(faint, countOf(n, "earlier run")+" not shown. Use -all") + "\n")
			}
			printAllProblems(ctx, s, cluster, answered)
			return nil
		},
	}
}

// problemsWait is how long 'cube status' waits for the cluster's problems after it has listed the jobs.
const problemsWait = 10 * time.Second

// printAllProblems prints the cluster's problems. If it can't get them, that is a problem too.
func printAllProblems(ctx context.Context, s *session, cluster api.Cluster, q api.Query) {
	ctx, cancel := context.WithTimeout(ctx, problemsWait)
	defer cancel()
	status, _, err := cluster.ClusterStatus(ctx, q)
	if err != nil {
		if ctx.Err() != nil {
			err = fmt.Errorf("no answer within %s", problemsWait)
		}
		printProblems(s, []api.Problem{{Severity: api.SeverityWarning,
			Summary: "The cluster's problems are unknown",
			Reason:  "Failed to read them: " + err.Error() + ".", Hint: "To try again, run 'cube cluster status'."}}, 0)
		return
	}
	problems := slices.DeleteFunc(status.Problems, func(p api.Problem) bool { return p.Job != "" && !s.lists(p.Job) })
	printProblems(s, problems, status.MoreProblems)
}

// jobReport is the -json and -t output for a single job.
type jobReport struct {
	*api.JobStatus
	Usage  *api.UsageReport `json:",omitempty"`
	Events []*api.EventView `json:",omitempty"` // the latest events, newest last
	Output []lastOutput     `json:",omitempty"` // last output of failing instances
}

func jobDetail(ctx context.Context, s *session, cluster api.Cluster, read *readFlags, name string) error {
	job, task := splitName(name)
	awaitUsage := readUsageAsync(ctx, s, cluster, api.UsageQuery{Jobs: []string{job}, Stale: read.stale})
	awaitTimeline := readTimelineAsync(ctx, s, cluster, read, job)
	status, err := query(ctx, s, read, func(ctx context.Context, q api.Query) (*api.JobStatus, api.ReadMeta, error) {
		status, meta, err := cluster.Job(ctx, job, q)
		if err == nil {
			status, err = status.OnlyTask(task)
		}
		return status, meta, err
	})
	if err != nil {
		return failed(err, "reading the status of %q", name)
	}
	used, events := awaitUsage(), recent(filterByTask(awaitTimeline(), task))
	current, _ := currentInstances(status)
	failing, more := newestFailing(current, s.Now())
	failing = append(failing, failedReleases(status, status.Job.Version)...)
	outputs := readLastOutputs(ctx, cluster, failing)
	if done, err := read.emit(s, jobReport{status, used.UsageReport, events, outputs}); done {
		return err
	}
	f := read.format(s)
	printJob(s, f, status, used)
	if len(status.LostSecrets) > 0 {
		s.section("Lost secrets")
		s.print(printableLines(strings.Join(status.LostSecrets, "\n")) + "\n")
	}
	printRefusals(s, status.Refusals)
	problems := status.DataProblems
	if p := status.Summary.WorkProblem; p != nil {
		problems = append([]api.Problem{*p}, problems...)
	}
	printProblems(s, problems, 0)
	printRecent(s, f, events)
	printLastOutputs(s, outputs, more)
	seeAlso(s, name, len(outputs) > 0)
	return nil
}

func printJob(s *session, f format, status *api.JobStatus, used usage) {
	j, sum := status.Job, &status.Summary
	var b block
	b.add("Name", "%s", j.Name)
	b.add("Type", "%s", j.Type)
	b.add("Status", "%s", sum.Status)
	b.add("Version", "%d", j.Version)
	b.add("Priority", "%d", j.Priority)
	b.add("Datacenters", "%s", orAny(j.Datacenters))
	if j.Parent != "" {
		b.add("Parent", "%s", j.Parent)
	}
	if j.Dispatched != nil {
		addDispatched(&b, j.Dispatched)
	}
	addTokens(&b, j)
	if j.Launches() {
		b.add("Submitted", "%s", f.ago(j.SubmittedAt))
		printChildJobs(s, f, &b, status)
		return
	}
	switch {
	case j.Run.Queued:
		b.add("Progress", "%s", printable(status.Readiness.Summary))
	case j.IsArray() && !j.Stopped:
		b.add("Progress", "%s", arrayProgress(sum))
	default:
		b.add("Running", "%s", runningOf(sum))
	}
	if wording.ShowsHealth(status) {
		b.add("Healthy", "%d/%d", sum.Healthy, sum.Desired-sum.Counts.Complete)
	}
	b.add("Submitted", "%s", f.ago(j.SubmittedAt))
	addAddresses(&b, status)
	addHostAccess(&b, status.Job)
	s.print(b.render(s.style))

	if e := status.Evaluation; e != nil && !j.Stopped {
		lines := explainAt(e.Explanations, f.now)
		if e.Status == api.EvalFailed {
			lines = append(lines, "The scheduler failed: "+printable(wording.Reason(e.Message)))
		}
		if len(lines) > 0 {
			s.section("Not placed")
			s.print(strings.Join(lines, "\n") + "\n")
		}
	}
	if d := status.Deployment; d != nil {
		s.section(fmt.Sprintf("Deployment %s: %s", f.id(d.ID), d.Status))
		if d.Status != api.DeploymentSuccessful {
			printDeploymentTasks(s, f, d)
		}
		if d.Reason != "" {
			s.print(printable(d.Reason) + "\n")
		}
	}
	printReleases(s, f, status.Releases)
	printAutoscaling(s, f, status.Autoscaling)
	shown, hidden := status.Allocations, 0
	if !f.verbose {
		shown, hidden = currentInstances(status)
	}
	used.job = j
	for _, task := range tasksOf(shown) {
		s.section("Instances of " + printable(task))
		instances := instancesOf(shown, task)
		printInstances(s, f, instances, showsHealth(j.Task(task), instances), used)
	}
	for _, note := range used.notes() {
		s.print(note + "\n")
	}
	if hidden > 0 {
		s.print("\n" +
			s.style.paint(faint, countOf(hidden, "earlier instance")+" not shown. Use -verbose to list all") + "\n")
	}
}

func printAutoscaling(s *session, f format, tasks []api.AutoscaleStatus) {
	for _, t := range tasks {
		s.section("Autoscaling for " + printable(t.Task))
		var b block
		b.add("Policy", "%s", t.Policy)
		if t.Decision != "" {
			b.add("Last decision", "%s, %s", t.Decision, f.ago(t.DecidedAt))
		}
		s.print(b.render(s.style))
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
func readTimelineAsync(ctx context.Context, s *session, cluster api.Cluster, read *readFlags,
	job string) func() []*api.EventView {
	var events []*api.EventView
	var g errgroup.Group
	g.Go(func() (err error) {
		events, _, err = cluster.JobTimeline(ctx, job, api.Query{Stale: read.stale})
		if leaderUnavailable(err) && !read.stale {
			events, _, err = cluster.JobTimeline(ctx, job, api.Query{Stale: true})
		}
		return err
	})
	return func() []*api.EventView {
		if err := g.Wait(); err != nil {
			s.warnIfUnknown("the recent events", err)
			return nil
		}
		return events
	}
}

// recent returns the latest events.
func recent(events []*api.EventView) []*api.EventView {
	return events[max(0, len(events)-recentEvents):]
}

// seeAlso suggests related commands for a job or task.
func seeAlso(s *session, name string, logs bool) {
	commands := []string{"explain", "timeline"}
	if logs {
		commands = append(commands, "logs")
	}
	for i, c := range commands {
		commands[i] = "cube task " + c + " " + s.hintName(name)
	}
	s.print("\n" + s.style.paint(faint, printable("See also: "+strings.Join(commands, ", "))) + "\n")
}

// addTokens adds the tasks that may use the API to b.
func addTokens(b *block, j *api.Job) {
	for _, t := range j.Tasks {
		if t.API != nil {
			b.add("API role", "%s, for task %s", t.API.Role, t.Name)
		}
	}
}

// recentEvents is the number of events shown in the job status output. 'cube task timeline' shows the full list.
const recentEvents = 5
