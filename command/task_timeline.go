package command

import (
	"context"
	"errors"
	"flag"
	"strings"

	"cube/api"
	"cube/command/cli"
	"cube/command/show"
)

func newTaskTimeline(m *cli.Meta) *cli.Command {
	var read cli.ReadFlags
	var last int
	return &cli.Command{
		Meta: m, Name: "task timeline", Args: "[name]", Max: 1, Predict: cli.PredictJobs,
		JobArg: true, DefaultsToProject: true,
		Synopsis: "Show what happened to a job, and why",
		Description: `
Shows a job's history, oldest first: new versions and who submitted them, where and why instances were placed,
restarts, failures, lost nodes and stops. Repeated events are combined into one line that shows when they last
occurred. For a periodic or parameterized job, shows its runs, and why each failed one has failed. With job/task, shows
only the instances of that task.

The servers store the last 100 entries for each job.`,
		Example: `
$ cube task timeline web
$ cube task timeline -n 10 shop/web`,
		Flags: func(f *flag.FlagSet) {
			read.Declare(f)
			f.IntVar(&last, "n", 50, "Number of `lines` to show, or -1 for all.")
		},
		Run: func(ctx context.Context, s *cli.Session, args []string) error {
			if err := read.Check(); err != nil {
				return err
			}
			if last < -1 || last == 0 {
				return errors.New("-n must be a non-negative integer, or -1 for all")
			}
			cluster, err := s.Cluster()
			if err != nil {
				return err
			}
			job, task := cli.SplitName(args[0])
			events, err := cli.Query(ctx, s, &read,
				func(ctx context.Context, q api.Query) ([]*api.EventView, api.ReadMeta, error) {
					return cluster.JobTimeline(ctx, job, q)
				})
			if err != nil {
				return cli.Failed(err, "reading the timeline of %q", args[0])
			}
			events = filterByTask(events, task)
			if last >= 0 {
				events = events[max(0, len(events)-last):]
			}
			if done, err := read.Emit(s, events); done {
				return err
			}
			if len(events) == 0 {
				s.Print("No events\n")
			}
			var out strings.Builder
			for _, e := range events {
				out.WriteString(show.TimelineLine(e, read.Format(s)) + "\n")
			}
			s.Print(out.String())
			return nil
		},
	}
}

// filterByTask returns the events for the given task, or all events if task is empty.
func filterByTask(events []*api.EventView, task string) []*api.EventView {
	if task == "" {
		return events
	}
	out := []*api.EventView{}
	for _, e := range events {
		if e.Task == "" || e.Task == task {
			out = append(out, e)
		}
	}
	return out
}
