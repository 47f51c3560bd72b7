package command

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"slices"
	"strings"
	"time"

	"cube/api"
	"cube/command/cli"
	"cube/command/show"
	"cube/command/wait"
	"cube/internal/lib/signal"
)

// eventFlags select the events to show.
type eventFlags struct {
	follow, json, verbose bool
	topics                string
	job, node             string
	since                 uint64
	last                  int
}

func (o *eventFlags) declare(f *flag.FlagSet) {
	f.BoolVar(&o.follow, "f", false, "Stream new events until interrupted.")
	f.StringVar(&o.topics, "topic", "",
		"Comma-separated list of `topics` to show: job, deployment, evaluation, allocation, node.")
	f.StringVar(&o.job, "job", "", "Show only events for this `job`.")
	f.StringVar(&o.node, "node", "", "Show only events for this `node` (name or ID).")
	f.Uint64Var(&o.since, "since", 0,
		"Show events after this `index`, as reported by -json. Fails if any of those events are no longer available.")
	f.IntVar(&o.last, "n", 50, "Number of past `events` to show, or -1 for all.")
	f.BoolVar(&o.json, "json", false,
		"Print one JSON object per line. A line containing only an index indicates that all events up to that index have been sent.")
	f.BoolVar(&o.verbose, "verbose", false, "Show exact times, indexes and evaluation IDs.")
}

func (o *eventFlags) request(isSet func(name string) bool) (api.EventRequest, error) {
	r := api.EventRequest{Job: o.job, Node: o.node, Follow: o.follow, Tail: o.last}
	if o.last < -1 {
		return r, errors.New("-n must be a non-negative integer, or -1 for all")
	}
	if isSet("since") {
		r.After = &o.since
	}
	for t := range strings.SplitSeq(o.topics, ",") {
		topic := api.Topic(strings.TrimSpace(t))
		if topic == "" {
			continue
		}
		if !slices.Contains(api.Topics(), topic) {
			return r, fmt.Errorf("invalid topic %q: must be job, deployment, evaluation, allocation or node", t)
		}
		r.Topics = append(r.Topics, topic)
	}
	return r, nil
}

func newEvents(m *cli.Meta) *cli.Command {
	var o eventFlags
	var set *flag.FlagSet
	return &cli.Command{
		Meta: m, Name: "events",
		Namespaced: true,
		Synopsis:   "Show cluster events",
		Description: `
Shows recent events for jobs, deployments, evaluations, instances and nodes, with their causes. Each server keeps
these events in memory. With -f, the command streams new events. If the server fails, the command switches to another
server without missing or repeating any events.

For the full history of one job, use 'cube task timeline'.`,
		Example: `
$ cube events -f
$ cube events -f -job web -topic job,allocation
$ cube events -since 4711 -json`,
		Flags: func(f *flag.FlagSet) {
			o.declare(f)
			set = f
		},
		Run: func(ctx context.Context, s *cli.Session, _ []string) error {
			request, err := o.request(func(name string) bool {
				found := false
				set.Visit(func(f *flag.Flag) { found = found || f.Name == name })
				return found
			})
			if err != nil {
				return err
			}
			if request.Job == "" {
				request.Namespace = s.Flags.Namespace
			} else {
				request.Job, err = findJob(ctx, s, request.Job)
				if err != nil {
					return err
				}
			}
			cluster, err := s.Cluster()
			if err != nil {
				return err
			}
			// Ctrl-C is the normal way to stop following
			if err := o.show(ctx, s, cluster, request); err != nil && ctx.Err() == nil {
				return cli.Failed(err, "reading events")
			}
			return nil
		},
	}
}

// show prints events until the stream ends. With -f, it reconnects on errors and resumes after the last event.
func (o *eventFlags) show(ctx context.Context, s *cli.Session, cluster api.Cluster, r api.EventRequest) error {
	warned, shown := false, false
	for {
		err := cluster.Events(ctx, r, func(b api.EventBatch) error {
			r.After = &b.Index
			warned = false
			shown = shown || len(b.Events) > 0
			return o.print(s, b)
		})
		if !o.follow {
			noEvents := err == nil && !shown
			if noEvents && !o.json {
				s.Print("No matching events in this server's event buffer\n")
			}
			return err
		}
		canResume := r.After != nil && api.IsTransient(err)
		if !canResume || ctx.Err() != nil {
			return err
		}
		if !warned {
			fmt.Fprintf(s.Stderr, "Connection lost, retrying: %s\n", cli.Printable(err.Error()))
			warned = true
		}
		if !signal.Pause(ctx, wait.RetryPause) {
			return ctx.Err()
		}
	}
}

func (o *eventFlags) print(s *cli.Session, b api.EventBatch) error {
	var out strings.Builder
	for _, e := range b.Events {
		line := eventLine(e, s.Now(), o.verbose)
		var err error
		if o.json {
			line, err = cli.WriteJSON(e, "")
		}
		if err != nil {
			return err
		}
		out.WriteString(line + "\n")
	}
	if o.json {
		fmt.Fprintf(&out, "{\"Index\":%d}\n", b.Index)
	}
	_, err := fmt.Fprint(s.Stdout, out.String())
	return err
}

// eventLine formats an event as a line containing the time, job and description.
func eventLine(e *api.EventView, now time.Time, verbose bool) string {
	prefix := ""
	if e.Job != "" && e.Instances == "" {
		prefix = e.Job + ": "
	}
	line := show.EventTime(e.At, now, verbose) + "  " + cli.Printable(prefix+e.Text)
	if verbose {
		line += show.VerboseEvent(e)
	}
	return line
}
