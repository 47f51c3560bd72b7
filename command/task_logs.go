package command

import (
	"context"
	"errors"
	"flag"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"cube/api"
	"cube/api/logmerge"
	"cube/command/cli"
	"cube/command/show"
	"cube/command/submit"
)

func newTaskLogs(m *cli.Meta) *cli.Command {
	var o logFlags
	var instance int
	var release bool
	var allocation string
	return &cli.Command{
		Meta: m, Name: "task logs", Args: "[name ...]", Max: -1, Predict: cli.PredictJobs,
		Namespaced: true,
		Synopsis:   "Show a task's logs",
		Description: `
Shows logs from all instances of one or more jobs or tasks (job/task). Each line is prefixed with the instance name,
and the lines are sorted by time. For a periodic or parameterized job, shows the latest run.

With -since, -until or -grep, the command searches all that the nodes have kept, for a week by default. That includes
replaced instances and earlier runs. If lines are missing, it says so on standard error.

With -f, the command follows the logs until the job ends. It picks up new instances and reconnects if a server or an
agent fails. If an instance's logs cannot be read, or its node doesn't answer for 5 seconds, the command says so and
continues with the other instances. In that case it exits with 1, unless -f is set.` + submit.InProjectHelp + " The default is the directory's job.",
		Example: `
$ cube task logs web -f -tail 20
$ cube task logs -f web worker
$ cube task logs web -since 10m -stderr
$ cube task logs web -grep 'timeout|refused' -since 2d -until 1d
$ cube task logs web -grep Traceback -C 20 -tail 1
$ cube task logs web -part proxy
$ cube task logs -alloc 3afe8858`,
		Flags: func(f *flag.FlagSet) {
			o.declare(f)
			f.BoolVar(&release, "release", false, "Show the latest run of the release step.")
			f.StringVar(&allocation, "alloc", "", "Instead of a job, show the instance with this `ID` or ID prefix, even if it has been replaced. Its lines have no prefix.")
			instance = -1
			f.Var((*cli.SlotFlag)(&instance), "instance", "Show only the instance with this `number`.")
		},
		Run: func(ctx context.Context, s *cli.Session, args []string) error {
			selectsByJob := len(args) > 0 || release || instance >= 0
			needsJob := o.grep != "" || o.until != "" || o.json
			switch {
			case allocation != "" && selectsByJob:
				return errors.New("-alloc cannot be combined with a name, -instance or -release")
			case allocation != "" && needsJob:
				return errors.New("-grep, -until and -json need a job's name instead of -alloc")
			}
			request, err := o.request(s.Now())
			if err != nil {
				return err
			}
			search, err := o.search(request, s.Now())
			if err != nil {
				return err
			}
			cluster, err := s.Cluster()
			if err != nil {
				return err
			}
			if allocation != "" {
				return allocationLogs(ctx, s, cluster, allocation, request)
			}
			targets, err := findLogTargets(ctx, s, cluster, args, release)
			if err != nil {
				return err
			}
			out := &logPrinter{Session: s, several: len(targets) > 1, follow: o.follow, escape: s.IsTerminal(),
				timestamps: o.timestamps, json: o.json, prefixes: map[string]string{}}
			if o.searches() {
				if instance >= 0 {
					search.Slot = &instance
				}
				err = searchLogs(ctx, cluster, targets, search, out)
			} else {
				err = streamLogs(ctx, cluster, targets, logmerge.Request{LogRequest: request, Instance: instance,
					RetryOutages: true, HintName: s.HintName, Now: s.Now}, o.grep, out)
			}
			return logsOutcome(ctx, err, targets)
		},
	}
}

// logTarget is a job, or one of its tasks, whose logs are shown.
type logTarget struct {
	name      string // for messages
	job, task string // With -release, job is the release step's.
}

// covers reports whether t has all lines of other.
func (t logTarget) covers(other logTarget) bool {
	return t.job == other.job && (t.task == "" || t.task == other.task)
}

// findLogTargets returns at least one target. They don't overlap, so that no line is shown twice.
func findLogTargets(ctx context.Context, s *cli.Session, cluster api.Cluster, names []string,
	release bool) (targets []logTarget, _ error) {
	if len(names) == 0 {
		names = []string{""}
	}
	for _, name := range names {
		found, err := submit.FindTarget(ctx, s, name, cli.JobOrTask)
		if err != nil {
			return nil, err
		}
		t := logTarget{name: found.Name}
		t.job, t.task = cli.SplitName(found.Name)
		if release {
			t.job, err = show.LatestRelease(ctx, cluster, t.job, t.task)
			if err != nil {
				return nil, cli.Failed(err, "reading logs for %q", t.name)
			}
		}
		if !slices.ContainsFunc(targets, func(other logTarget) bool { return other.covers(t) }) {
			targets = append(slices.DeleteFunc(targets, t.covers), t)
		}
	}
	return targets, nil
}

func logsOutcome(ctx context.Context, err error, targets []logTarget) error {
	switch {
	case err == nil || ctx.Err() != nil: // Ctrl-C is the normal way to stop following
		return nil
	case errors.Is(err, logmerge.ErrIncomplete):
		return cli.ExitCode(cli.ExitError)
	}
	var names []string
	for _, t := range targets {
		names = append(names, strconv.Quote(t.name))
	}
	return cli.Failed(err, "reading logs for %s", strings.Join(names, ", "))
}

// streamLogs prints the logs of the instances that the servers still know.
func streamLogs(ctx context.Context, cluster api.Cluster, targets []logTarget, r logmerge.Request, grep string,
	out *logPrinter) (err error) {
	if grep != "" {
		out.grep, err = regexp.Compile(grep)
		if err != nil {
			return err
		}
	}
	hasEnded := func(a *api.Allocation) bool {
		return a.Restarts > 0 || (a.Phase.Terminal() && !a.FinishedAt.Before(r.Since))
	}
	longTail := r.Tail < 0 || r.Tail > defaultLogTail
	var readers []*logmerge.Reader
	var incomplete []string // jobs
	for _, t := range targets {
		r.Job, r.Task = t.job, t.task
		reader, err := logmerge.Open(ctx, cluster, r)
		if err != nil {
			return err
		}
		if longTail && slices.ContainsFunc(reader.Instances(), hasEnded) && !slices.Contains(incomplete, t.job) {
			incomplete = append(incomplete, t.job)
		}
		out.alignNames(reader.Instances())
		readers = append(readers, reader)
	}
	for _, job := range incomplete {
		out.Notify(logmerge.Notice{Kind: logmerge.NoticeArchived, Job: job,
			Message: "Only a search has all lines of the containers that have ended"})
	}
	return logmerge.Run(ctx, out, readers...)
}
