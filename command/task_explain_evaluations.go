package command

import (
	"context"
	"slices"
	"strconv"
	"time"

	"cube/api"
	"cube/api/wording"
)

// listEvaluations lists the evaluations of the job in args, or of all jobs if args is empty.
func listEvaluations(ctx context.Context, s *session, read *readFlags, args []string) error {
	return readAndShow(read, "listing evaluations",
		func(ctx context.Context, s *session, c api.Cluster, args []string) ([]*api.EvaluationView, error) {
			if len(args) == 0 {
				all, err := queryList(ctx, s, read, c, api.CapRead, c.ListEvaluations)
				return slices.DeleteFunc(all, func(e *api.EvaluationView) bool { return !s.inNamespace(e.Job) }), err
			}
			job, _ := splitName(args[0])
			return query(ctx, s, read,
				func(ctx context.Context, q api.Query) ([]*api.EvaluationView, api.ReadMeta, error) {
					return c.JobEvaluations(ctx, job, q)
				})
		}, printEvaluationList)(ctx, s, args)
}

func explainEvaluation(ctx context.Context, s *session, read *readFlags, id string) error {
	return readAndShow(read, "reading evaluation %q",
		func(ctx context.Context, s *session, c api.Cluster, _ []string) (*api.EvaluationView, error) {
			return query(ctx, s, read,
				func(ctx context.Context, q api.Query) (*api.EvaluationView, api.ReadMeta, error) {
					return c.Evaluation(ctx, id, q)
				})
		}, printEvaluation)(ctx, s, []string{id})
}

func printEvaluationList(s *session, f format, evals []*api.EvaluationView) {
	t := newTable("ID", "Job", "Version", "Cause", "Status", "Placed", "Stopped", "Created")
	t.colorColumn(4, s.style.state)
	for _, e := range evals {
		t.add(f.id(e.ID), e.Job, strconv.FormatUint(e.JobVersion, 10), e.Cause, string(e.Status),
			strconv.Itoa(e.Placed), strconv.Itoa(e.Stopped), f.ago(e.At))
	}
	s.printTable(f, t)
}

func printEvaluation(s *session, f format, e *api.EvaluationView) {
	var b block
	b.add("ID", "%s", e.ID)
	b.add("Job", "%s", e.Job)
	b.add("Version", "%d", e.JobVersion)
	b.add("Type", "%s", e.Type)
	b.add("Priority", "%d", e.Priority)
	b.add("Cause", "%s (%s)", e.Cause, wording.Cause(e.Cause))
	b.addIf("Node", e.Node)
	b.add("Status", "%s", e.Status)
	b.addIf("Message", e.Message)
	b.add("Placed", "%d", e.Placed)
	b.add("Stopped", "%d", e.Stopped)
	if !e.WakeAt.IsZero() {
		b.add("Waiting Until", "%s", e.WakeAt.UTC().Format(time.DateTime+" UTC"))
	}
	b.add("Created", "%s", f.ago(e.At))
	b.add("Modified", "%s", f.ago(e.ModifiedAt))
	s.print(b.render(s.style))
	if lines := explainAt(e.Explanations, f.now); len(lines) > 0 {
		s.section("Not placed")
		for _, line := range lines {
			s.print(line + "\n")
		}
	}
}
