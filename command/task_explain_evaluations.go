package command

import (
	"context"
	"slices"
	"strconv"
	"time"

	"cube/api"
	"cube/api/wording"
)

func newEvalStatus(m *Meta) *command {
	var read readFlags
	all := readAndShow(&read, "listing evaluations",
		func(ctx context.Context, s *session, c api.Cluster, _ []string) ([]*api.EvaluationView, error) {
			all, err := queryList(ctx, s, &read, c, api.CapRead, c.ListEvaluations)
			return slices.DeleteFunc(all, func(e *api.EvaluationView) bool { return !s.inNamespace(e.Job) }), err
		}, printEvaluationList)
	one := readAndShow(&read, "reading evaluation %q",
		func(ctx context.Context, s *session, c api.Cluster, args []string) (*api.EvaluationView, error) {
			evaluation := func(ctx context.Context, q api.Query) (*api.EvaluationView, api.ReadMeta, error) {
				return c.Evaluation(ctx, args[0], q)
			}
			return query(ctx, s, &read, evaluation)
		}, printEvaluation)
	return &command{
		meta: m, name: "eval status", args: "[evaluation]", max: 1, predict: predictEvaluations,
		namespaced: true,
		synopsis:   "List evaluations or show an evaluation's status",
		description: `
Lists evaluations, newest first. With an evaluation ID or ID prefix, shows its cause, how many instances were placed
and stopped, and why others were not placed.

A blocked evaluation waits until there is enough capacity. Cube retries it when resources become free or a node joins.`,
		example: `
$ cube eval status
$ cube eval status 6265b573`,
		flags: read.declare,
		run: func(ctx context.Context, s *session, args []string) error {
			if len(args) == 1 {
				return one(ctx, s, args)
			}
			return all(ctx, s, args)
		},
	}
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
