package command

import (
	"context"
	"strconv"

	"cube/api"
)

func newTaskRuns(m *Meta) *command {
	var read readFlags
	return &command{
		meta: m, name: "task runs", args: "<name>", min: 1, max: 1, predict: predictJobs,
		jobArg:   true,
		synopsis: "List the runs of a job, with their results",
		description: `
Lists the runs of a parameterized or periodic job, newest first: where each ran, how it ended, or what it is waiting
for. A parameterized job keeps 100 finished runs unless it sets keep, and a periodic job keeps 10.

For the output of a run, pass its name to 'cube task logs'.`,
		example: "$ cube task runs resize",
		flags:   read.declare,
		run: readAndShow(&read, "listing the runs of %q",
			func(ctx context.Context, s *session, c api.Cluster, args []string) ([]api.Run, error) {
				return query(ctx, s, &read, func(ctx context.Context, q api.Query) ([]api.Run, api.ReadMeta, error) {
					return c.JobRuns(ctx, args[0], q)
				})
			}, printRuns),
	}
}

func printRuns(s *session, f format, runs []api.Run) {
	if len(runs) == 0 {
		s.print("No runs. To start one, use 'cube task dispatch'\n")
		return
	}
	counts := map[string]int{}
	t := newTable("Name", "ID", "Status", "Node", "Exit", "Took", "Submitted", "Message")
	t.colorColumn(2, s.style.state)
	for _, r := range runs {
		counts[r.Status]++
		exit, took := "", ""
		if r.ExitCode != nil {
			exit = strconv.Itoa(*r.ExitCode)
		}
		if !r.StartedAt.IsZero() && !r.FinishedAt.Before(r.StartedAt) {
			took = duration(r.FinishedAt.Sub(r.StartedAt))
		}
		t.add(r.Name, r.ID, r.Status, r.Node, exit, took, f.ago(r.SubmittedAt), r.Message)
	}
	s.printTable(f, t)
	s.print("\n" + countOf(len(runs), "run") + statusCounts(counts) + "\n")
}
