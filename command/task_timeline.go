package command

import (
	"context"
	"errors"
	"flag"
	"strings"

	"cube/api"
)

func newTaskTimeline(m *Meta) *command {
	var read readFlags
	var last int
	return &command{
		meta: m, name: "task timeline", args: "<name>", min: 1, max: 1, predict: predictJobs,
		jobArg:   true,
		synopsis: "Show what happened to a job, and why",
		description: `
Shows a job's history, oldest first: new versions and who submitted them, where and why instances were placed,
restarts, failures, lost nodes and stops. Repeated events are combined into one line that shows when they last
occurred. For a periodic or parameterized job, shows its runs. With job/task, shows only the instances of that task.

The servers store the last 100 entries for each job.`,
		example: `
$ cube task timeline web
$ cube task timeline -n 10 shop/web`,
		flags: func(f *flag.FlagSet) {
			read.declare(f)
			f.IntVar(&last, "n", 50, "Number of `lines` to show, or -1 for all.")
		},
		run: func(ctx context.Context, s *session, args []string) error {
			if err := read.check(); err != nil {
				return err
			}
			if last < -1 || last == 0 {
				return errors.New("-n must be a non-negative integer, or -1 for all")
			}
			cluster, err := s.cluster()
			if err != nil {
				return err
			}
			job, task := splitName(args[0])
			events, err := query(ctx, s, &read, func(ctx context.Context, q api.Query) ([]*api.EventView,
				api.ReadMeta, error) {
				return cluster.JobTimeline(ctx, job, q)
			})
			if err != nil {
				return failed(err, "reading the timeline of %q", args[0])
			}
			events = filterByTask(events, task)
			if last >= 0 {
				events = events[max(0, len(events)-last):]
			}
			if done, err := read.emit(s, events); done {
				return err
			}
			if len(events) == 0 {
				s.print("No events\n")
			}
			var out strings.Builder
			for _, e := range events {
				out.WriteString(timelineLine(e, read.format(s)) + "\n")
			}
			s.print(out.String())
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
