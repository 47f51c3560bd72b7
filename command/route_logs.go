package command

import (
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"slices"
	"time"

	"cube/api"
	"cube/api/brief"
	"cube/command/cli"
	"cube/internal/lib/signal"
)

func newRouteLogs(m *cli.Meta) *cli.Command {
	var r accessLogReader
	return &cli.Command{
		Meta: m, Name: "route logs", Args: "<host>", Min: 1, Max: 1, Namespaced: true, Predict: cli.PredictRoutes,
		Synopsis: "Show the latest requests to a site",
		Description: `
Shows the access log of a host, or of all of a job's routes. The routes need access_log = true. Each line has the time,
the visitor's address, the status, the request without its query, the size, the duration and the user agent.

Each edge node remembers up to 10,000 requests for a host, until its edge process restarts. To keep more, write the
output of -f to a file.`,
		Example: `
$ cube route logs shop.example.com
$ cube route logs shop.example.com -f -json`,
		Flags: func(f *flag.FlagSet) {
			f.BoolVar(&r.follow, "f", false, "Keep showing new requests.")
			f.IntVar(&r.tail, "tail", 100, "Show only the last `n` requests.")
			f.BoolVar(&r.json, "json", false, "Print each request as a line of JSON.")
		},
		Run: func(ctx context.Context, s *cli.Session, args []string) error {
			if r.tail < 0 {
				return errors.New("-tail must not be negative")
			}
			if err := r.run(ctx, s, args[0]); err != nil && ctx.Err() == nil {
				return cli.Failed(err, "reading the access log")
			}
			return nil
		},
	}
}

type accessLogReader struct {
	follow, json bool
	tail         int

	cursors map[site]string
	warning string // from the previous read
}

func (r *accessLogReader) run(ctx context.Context, s *cli.Session, name string) error {
	cluster, err := s.Cluster()
	if err != nil {
		return err
	}
	routes, err := siteRoutes(ctx, s, cluster, name)
	if err != nil {
		return err
	}
	sites := sitesOf(slices.DeleteFunc(routes, func(v *api.RouteView) bool { return !v.Route.AccessLog }))
	if len(sites) == 0 {
		return fmt.Errorf("%s has none. Add access_log = true to its route block, and run the file again", name)
	}
	r.cursors = map[site]string{}
	requests, err := r.read(ctx, s, cluster, sites, max(r.tail, 1))
	noRequests := err == nil && len(requests) == 0
	if noRequests && !r.follow {
		fmt.Fprintln(s.Stderr, "No requests yet")
	}
	r.print(s, requests[max(0, len(requests)-r.tail):])
	for err == nil && r.follow && signal.Pause(ctx, time.Second) {
		requests, err = r.read(ctx, s, cluster, sites, api.MaxAccessLog)
		r.print(s, requests)
	}
	return err
}

// read returns the requests since the previous call, oldest first.
func (r *accessLogReader) read(ctx context.Context, s *cli.Session, c api.Cluster, sites []site,
	tail int) (requests []api.LoggedRequest, _ error) {
	warning := ""
	for _, site := range sites {
		log, err := c.AccessLog(ctx, site.job, api.AccessLogQuery{Host: site.host, Tail: tail, Cursor: r.cursors[site]})
		if r.follow && cli.ServersAway(err, 0) {
			warning = "servers unreachable, retrying"
			continue
		} else if err != nil {
			return nil, err
		}
		if len(log.Unreachable) > 0 {
			warning = "some requests are missing: no answer from edge node " + brief.List(log.Unreachable, 5)
		}
		r.cursors[site] = log.Cursor
		requests = append(requests, log.Requests...)
	}
	if warning != "" && warning != r.warning {
		fmt.Fprintln(s.Stderr, "Warning: "+cli.Printable(warning))
	}
	r.warning = warning
	slices.SortStableFunc(requests, func(a, b api.LoggedRequest) int { return a.Time.Compare(b.Time) })
	return requests, nil
}

func (r *accessLogReader) print(s *cli.Session, requests []api.LoggedRequest) {
	for _, q := range requests {
		if r.json {
			line, _ := json.Marshal(q) // It was decoded from JSON.
			s.Print(string(line) + "\n")
			continue
		}
		line := fmt.Sprintf("%s  %s  %d  %s %s%s  %s  %d ms  %q", q.Time.Format(time.RFC3339), q.Client,
			q.Status, q.Method, q.Host, q.Path, api.FormatBytes(q.Bytes), q.Duration.Milliseconds(), q.UserAgent)
		s.Print(cli.Printable(line) + "\n")
	}
}
