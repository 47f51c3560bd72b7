package command

import (
	"context"
	"slices"
	"strconv"
	"time"

	"cube/api"
	"cube/api/wording"
	"cube/command/cli"
	"cube/command/show"
)

// listEvaluations lists the evaluations of the job in args, or of all jobs if args is empty.
func listEvaluations(ctx context.Context, s *cli.Session, read *cli.ReadFlags, args []string) error {
	fetch := func(ctx context.Context, s *cli.Session, c api.Cluster, args []string) ([]*api.EvaluationView, error) {
		if len(args) == 0 {
			all, err := cli.QueryList(ctx, s, read, c, api.CapRead, c.ListEvaluations)
			return slices.DeleteFunc(all, func(e *api.EvaluationView) bool { return !s.InNamespace(e.Job) }), err
		}
		job, _ := cli.SplitName(args[0])
		return cli.Query(ctx, s, read,
			func(ctx context.Context, q api.Query) ([]*api.EvaluationView, api.ReadMeta, error) {
				return c.JobEvaluations(ctx, job, q)
			})
	}
	run := cli.ReadAndShow(read, "listing evaluations", fetch, printEvaluationList)
	return run(ctx, s, args)
}

func explainEvaluation(ctx context.Context, s *cli.Session, read *cli.ReadFlags, id string) error {
	fetch := func(ctx context.Context, s *cli.Session, c api.Cluster, _ []string) (*api.EvaluationView, error) {
		return cli.Query(ctx, s, read,
			func(ctx context.Context, q api.Query) (*api.EvaluationView, api.ReadMeta, error) {
				return c.Evaluation(ctx, id, q)
			})
	}
	run := cli.ReadAndShow(read, "reading evaluation %q", fetch, printEvaluation)
	return run(ctx, s, []string{id})
}

func printEvaluationList(s *cli.Session, f cli.Format, evals []*api.EvaluationView) {
	t := cli.NewTable("ID", "Job", "Version", "Cause", "Status", "Placed", "Stopped", "Created")
	t.ColorColumn(4, s.Style.State)
	for _, e := range evals {
		t.Add(f.ID(e.ID), e.Job, strconv.FormatUint(e.JobVersion, 10), e.Cause, string(e.Status),
			strconv.Itoa(e.Placed), strconv.Itoa(e.Stopped), f.Ago(e.At))
	}
	s.PrintTable(f, t)
}

func printEvaluation(s *cli.Session, f cli.Format, e *api.EvaluationView) {
	var b cli.Block
	b.Add("ID", "%s", e.ID)
	b.Add("Job", "%s", e.Job)
	b.Add("Version", "%d", e.JobVersion)
	b.Add("Type", "%s", e.Type)
	b.Add("Priority", "%d", e.Priority)
	b.Add("Cause", "%s (%s)", e.Cause, wording.Cause(e.Cause))
	b.AddIf("Node", e.Node)
	b.Add("Status", "%s", e.Status)
	b.AddIf("Message", e.Message)
	b.Add("Placed", "%d", e.Placed)
	b.Add("Stopped", "%d", e.Stopped)
	if !e.WakeAt.IsZero() {
		b.Add("Waiting Until", "%s", e.WakeAt.UTC().Format(time.DateTime+" UTC"))
	}
	b.Add("Created", "%s", f.Ago(e.At))
	b.Add("Modified", "%s", f.Ago(e.ModifiedAt))
	s.Print(b.Render(s.Style))
	if lines := show.ExplanationsAt(e.Explanations, f.Now); len(lines) > 0 {
		s.Section("Not placed")
		for _, line := range lines {
			s.Print(line + "\n")
		}
	}
}
