package command

import (
	"context"
	"fmt"

	"cube/api"
	"cube/command/cli"
)

func newRoutePaths(m *cli.Meta) *cli.Command {
	var read cli.ReadFlags
	return &cli.Command{
		Meta: m, Name: "route paths", Args: "[job]", Max: 1, Predict: cli.PredictJobs, JobArg: true,
		Scope: cli.WholeJob, DefaultsToProject: true,
		Synopsis: "Show a job's slowest and most failing paths",
		Description: `
Ranks the paths that visitors have asked for in the last 30 to 60 minutes. There is nothing to turn on. Times are
estimates, and end when the response begins. Errors are responses with a status of 500 or more. Queries and responses
with the status 404 are left out, and parts that look like IDs are shown as :id.`,
		Example: "$ cube route paths shop",
		Flags:   read.DeclareData,
		Run: cli.ReadAndShow(&read, "reading the paths of job %q",
			func(ctx context.Context, _ *cli.Session, c api.Cluster, args []string) (*api.Paths, error) {
				return c.JobPaths(ctx, args[0])
			}, showPaths),
	}
}

func showPaths(s *cli.Session, f cli.Format, paths *api.Paths) {
	show := func(title string, list []api.PathTraffic) {
		t := cli.NewTable(title, "Requests", "Errors", "Median", "95%")
		for _, p := range list {
			t.Add(cli.Printable(p.Method+" "+p.Host+p.Path), fmt.Sprint(p.Requests), fmt.Sprint(p.Errors),
				fmt.Sprintf("%.0f ms", p.P50), fmt.Sprintf("%.0f ms", p.P95))
		}
		s.PrintTable(f, t)
	}
	if len(paths.Slowest) == 0 {
		s.Print("No recent requests\n")
	} else {
		show("Slowest", paths.Slowest)
	}
	if len(paths.Failing) > 0 {
		s.Print("\n")
		show("Most Failing", paths.Failing)
	}
	if paths.MoreFailing > 0 {
		s.Print(fmt.Sprintf("and %s. In all, %d of %d requests failed\n", cli.CountOf(paths.MoreFailing, "more path"),
			paths.Errors, paths.Requests))
	}
	for _, note := range paths.Notes {
		fmt.Fprintln(s.Stderr, "Warning: "+cli.Printable(note))
	}
}
