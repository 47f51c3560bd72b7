package command

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"regexp"
	"slices"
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
		Meta: m, Name: "task logs", Args: "[name]", Max: 1, Predict: cli.PredictJobs,
		JobArg:   true,
		Synopsis: "Show a task's logs",
		Description: `
Shows logs from all instances of a job or a single task (job/task). Each line is prefixed with the instance name, and
the lines are sorted by time. For a periodic or parameterized job, shows the latest run.

With -since, -until or -grep, the command searches all that the nodes have kept, for a week by default. That includes
replaced instances and earlier runs. If lines are missing, it says so on standard error.

With -f, the command follows the logs until the job ends. It picks up new instances and reconnects if a server or an
agent fails. If an instance's logs cannot be read, the command prints an error and continues with the other instances.
In that case it exits with 1, unless -f is set.` + submit.InProjectHelp + " The default is the directory's job.",
		Example: `
$ cube task logs web -f -tail 20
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
			t, err := submit.FindTarget(ctx, s, cluster, s.TypedName, submit.PreferJob)
			if err != nil {
				return err
			}
			job, task := cli.SplitName(t.Name)
			if release {
				job, err = show.LatestRelease(ctx, cluster, job, task)
				if err != nil {
					return cli.Failed(err, "reading logs for %q", t.Name)
				}
			}
			out := &logPrinter{Session: s, job: job, follow: o.follow, escape: s.IsTerminal(),
				timestamps: o.timestamps, json: o.json, prefixes: map[string]string{}}
			if o.searches() {
				err = searchLogs(ctx, cluster, search, task, instance, out)
			} else {
				err = streamLogs(ctx, cluster, logmerge.Request{LogRequest: request, Job: job, Task: task,
					Instance: instance, RetryOutages: true, HintName: s.HintName, Now: s.Now}, o.grep, out)
			}
			return logsOutcome(ctx, err, t.Name)
		},
	}
}

func logsOutcome(ctx context.Context, err error, name string) error {
	switch {
	case err == nil || ctx.Err() != nil: // Ctrl-C is the normal way to stop following
		return nil
	case errors.Is(err, logmerge.ErrIncomplete):
		return cli.ExitCode(cli.ExitError)
	}
	return cli.Failed(err, "reading logs for %q", name)
}

// streamLogs prints the logs of the instances that the servers still know.
func streamLogs(ctx context.Context, cluster api.Cluster, r logmerge.Request, grep string, out *logPrinter) error {
	reader, err := logmerge.Open(ctx, cluster, r)
	if err == nil && grep != "" {
		out.grep, err = regexp.Compile(grep)
	}
	if err != nil {
		return err
	}
	hasEnded := func(a *api.Allocation) bool {
		return a.Restarts > 0 || (a.Phase.Terminal() && !a.FinishedAt.Before(r.Since))
	}
	longTail := r.Tail < 0 || r.Tail > defaultLogTail
	if longTail && slices.ContainsFunc(reader.Instances(), hasEnded) {
		out.Notify(logmerge.Notice{Kind: logmerge.NoticeArchived,
			Message: "Only a search has all lines of the containers that have ended"})
	}
	out.alignNames(reader.Instances())
	return reader.Run(ctx, out)
}

// searchLogs prints the lines that a search finds. Notices about missing lines come last, so that they stay visible.
func searchLogs(ctx context.Context, cluster api.Cluster, q api.LogSearch, task string, slot int,
	out *logPrinter) (err error) {
	q.Task = task
	if slot >= 0 {
		q.Slot = &slot
	}
	entries, err := cluster.SearchLogs(ctx, out.job, q)
	if err != nil {
		return err
	}
	var notices strings.Builder
	for e := range entries {
		if e.Notice == string(logmerge.NoticeFailed) {
			err = logmerge.ErrIncomplete
		}
		if e.Notice != "" {
			notices.WriteString("Warning: " + cli.Printable(e.Message) + "\n")
			continue
		}
		if err := out.entry(e); err != nil {
			return err
		}
	}
	fmt.Fprint(out.Stderr, notices.String())
	return err
}
