package command

import (
	"context"
	"strconv"

	"cube/api"
	"cube/command/cli"
	"cube/command/show"
)

func newTaskRuns(m *cli.Meta) *cli.Command {
	var read cli.ReadFlags
	return &cli.Command{
		Meta: m, Name: "task runs", Args: "[name]", Max: 1, Predict: cli.PredictJobs,
		JobArg: true, Scope: cli.WholeJob, DefaultsToProject: true,
		Synopsis: "List the runs of a job, with their results",
		Description: `
Lists the runs of a parameterized or periodic job, newest first: where each ran, how it ended, or what it is waiting
for. A parameterized job keeps 100 finished runs unless it sets keep, and a periodic job keeps 10.

For the output of a run, pass its name to 'cube task logs'.`,
		Example: "$ cube task runs resize",
		Flags:   read.Declare,
		Run: cli.ReadAndShow(&read, "listing the runs of %q",
			func(ctx context.Context, s *cli.Session, c api.Cluster, args []string) ([]api.Run, error) {
				return cli.Query(ctx, s, &read,
					func(ctx context.Context, q api.Query) ([]api.Run, api.ReadMeta, error) {
						return c.JobRuns(ctx, args[0], q)
					})
			}, printRuns),
	}
}

func printRuns(s *cli.Session, f cli.Format, runs []api.Run) {
	if len(runs) == 0 {
		s.Print("No runs. To start one, use 'cube task dispatch'\n")
		return
	}
	counts := map[string]int{}
	t := cli.NewTable("Name", "ID", "Status", "Node", "Exit", "Took", "Submitted", "Message")
	t.ColorColumn(2, s.Style.State)
	t.NoTruncate = []string{"Name", "Message"}
	t.Optional = []string{"ID", "Node", "Exit"}
	for _, r := range runs {
		counts[r.Status]++
		exit, took := "", ""
		if r.ExitCode != nil {
			exit = strconv.Itoa(*r.ExitCode)
		}
		if !r.StartedAt.IsZero() && !r.FinishedAt.Before(r.StartedAt) {
			took = cli.Duration(r.FinishedAt.Sub(r.StartedAt))
		}
		t.Add(r.Name, r.ID, r.Status, r.Node, exit, took, f.Ago(r.SubmittedAt), r.Message)
	}
	s.PrintTable(f, t)
	s.Print("\n" + cli.CountOf(len(runs), "run") + show.StatusCounts(counts) + "\n")
}
