package command

import (
	"context"
	"fmt"

	"cube/api"
)

func newRoutePaths(m *Meta) *command {
	var read readFlags
	return &command{
		meta: m, name: "route paths", args: "<job>", min: 1, max: 1, predict: predictJobs, jobArg: true,
		synopsis: "Show a job's slowest and most failing paths",
		description: `
Ranks the paths that visitors have asked for in the last 30 to 60 minutes. There is nothing to turn on. Times are
estimates, and end when the response begins. Errors are responses with a status of 500 or more. Queries and responses
with the status 404 are left out, and parts that look like IDs are shown as :id.`,
		example: "$ cube route paths shop",
		flags:   read.declareData,
		run: readAndShow(&read, "reading the paths of job %q",
			func(ctx context.Context, _ *session, c api.Cluster, args []string) (*api.Paths, error) {
				return c.JobPaths(ctx, args[0])
			}, showPaths),
	}
}

func showPaths(s *session, f format, paths *api.Paths) {
	show := func(title string, list []api.PathTraffic) {
		t := newTable(title, "Requests", "Errors", "Median", "95%")
		for _, p := range list {
			t.add(printable(p.Method+" "+p.Host+p.Path), fmt.Sprint(p.Requests), fmt.Sprint(p.Errors),
				fmt.Sprintf("%.0f ms", p.P50), fmt.Sprintf("%.0f ms", p.P95))
		}
		s.printTable(f, t)
	}
	if len(paths.Slowest) == 0 {
		s.print("No recent requests\n")
	} else {
		show("Slowest", paths.Slowest)
	}
	if len(paths.Failing) > 0 {
		s.print("\n")
		show("Most Failing", paths.Failing)
	}
	for _, note := range paths.Notes {
		fmt.Fprintln(s.Stderr, "Warning: "+printable(note))
	}
}
