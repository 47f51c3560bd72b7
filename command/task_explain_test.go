package command

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"cube/api"
	"cube/api/reason"
	"cube/api/wording"
)

func someDiagnosis(now time.Time) *api.JobDiagnosis {
	memory := func(free int64) api.FilterFailure {
		return api.FilterFailure{
			FilterResult: api.FilterResult{
				Filter: api.Filter{Kind: api.FilterMemory},
				Need:   512,
				Least:  free,
				Most:   free,
			},
		}
	}
	class := api.FilterFailure{
		FilterResult: api.FilterResult{Filter: api.Filter{Kind: api.FilterConstraint, Name: "attr.class = edge"},
			Wanted: reason.Text.New("= edge"), Seen: reason.Text.New("core")},
	}
	return &api.JobDiagnosis{
		Job: "web",
		Summary: api.JobSummary{
			Name:    "web",
			Version: 4,
			Status:  api.JobPending,
			Desired: 2,
			Counts:  api.PhaseCounts{Running: 1},
		},
		Evaluation: &api.EvaluationView{
			Cause:      api.CauseNodeDown,
			Status:     api.EvalBlocked,
			Message:    "web: 1 of 2 instances not placed",
			ModifiedAt: now.Add(-3 * time.Minute),
		},
		Tasks: []api.TaskDiagnosis{
			{
				Task:      "web",
				Wanted:    2,
				Algorithm: "binpack",
				Filters: []api.Filter{
					{Kind: api.FilterReady},
					{Kind: api.FilterConstraint, Name: "attr.class = edge"},
					{Kind: api.FilterCPU},
					{Kind: api.FilterMemory},
					{Kind: api.FilterDisk},
				},
				Nearest: 1,
				Nodes: []api.NodeDiagnosis{
					{ID: "aa1", Name: "n1", Instances: 1, Failures: []api.FilterFailure{class, memory(96)}},
					{ID: "aa2", Name: "n2", Failures: []api.FilterFailure{memory(256)}},
					{
						ID:   "bb3",
						Name: "n3",
						Failures: []api.FilterFailure{
							{
								FilterResult: api.FilterResult{
									Filter: api.Filter{Kind: api.FilterReady},
									Seen:   reason.NodeStatus.New("down"),
								},
							},
						},
					},
				},
				Instances: []api.InstanceReason{
					{
						Name:       "web[0]",
						Allocation: "c99f515c0000",
						Node:       "n1",
						JobVersion: 4,
						Phase:      api.PhaseRunning,
						At:         now.Add(-time.Hour),
						Evaluation: "e6760cd20000",
						Cause:      api.CauseNodeDown,
						CauseNode:  "n3",
						Replaces:   "157791dd0000",
					},
				},
			},
		},
	}
}

type fixedDiagnosis struct {
	*sample
	diagnosis *api.JobDiagnosis
}

func (c *fixedDiagnosis) ExplainJob(context.Context, string) (*api.JobDiagnosis, error) {
	wording.PlainDiagnosis(&c.diagnosis.Tasks[0])
	return c.diagnosis, nil
}

func explainTerminal(t *testing.T, c *fixedDiagnosis) *terminal {
	p := newTerminal(t, c)
	now := time.Date(2026, 11, 23, 12, 0, 0, 0, time.UTC)
	p.meta.Now = func() time.Time { return now }
	c.diagnosis = someDiagnosis(now)
	c.sample = newSample()
	for _, of := range c.diagnosis.Tasks[0].Nodes {
		c.addNode(of.Name, func(n *api.NodeView) { n.ID = of.ID })
	}
	return p
}

func TestExplain(t *testing.T) {
	c := &fixedDiagnosis{}
	p := explainTerminal(t, c)
	p.cube(0, "task", "explain", "web")
	golden(t, "task_explain", p.stdout.String())

	p = explainTerminal(t, c)
	p.cube(0, "task", "explain", "-node", "aa1", "web/web")
	golden(t, "task_explain_node", p.stdout.String())

	p = explainTerminal(t, c)
	p.cube(0, "task", "explain", "-json", "web")
	p.shows(`"Need": 512`)
}

func TestExplainGroupsManyNodes(t *testing.T) {
	c := &fixedDiagnosis{}
	p := explainTerminal(t, c)
	task := &c.diagnosis.Tasks[0]
	for n := range 20 {
		task.Nodes = append(task.Nodes, api.NodeDiagnosis{ID: fmt.Sprint("x", n), Name: fmt.Sprint("m", n),
			Failures: task.Nodes[n%2].Failures})
	}
	for n := range 7 {
		task.Nodes = append(task.Nodes, api.NodeDiagnosis{ID: fmt.Sprint("y", n), Name: fmt.Sprint("f", n),
			Score: &api.Score{Total: 0.5 - float64(n)/10, Algorithm: 0.25 - float64(n)/10, Affinity: 0.25}})
	}
	task.Nearest = -1
	p.cube(0, "task", "explain", "web")
	p.shows("f0: fits (binpack 0.250, affinity +0.250), score 0.500, 0 instances running\n", "and 2 more nodes\n",
		"11 nodes ruled out (m1, m11, m13, ...): not enough memory (512 MiB requested, 256 MiB free)\n",
		"1 node ruled out (n3): not ready (down)\n")
	if n := strings.Count(p.stdout.String(), "\n"); n > 24 {
		t.Errorf("30 nodes take %d lines", n)
	}
}
