package command

import (
	"context"
	"strings"
	"testing"

	"cube/api"
	"cube/api/reason"
	"cube/api/wording"
	"cube/command/cli"
)

// someForecast contains everything that a plan can report.
func someForecast() *api.Forecast {
	old, next := webJob(3), webJob(4)
	old.Tasks[0].Env = map[string]string{"LOG": "info", "KEY": "1"}
	old.Tasks[0].Constraints = []api.Constraint{{Attribute: "attr.class", Operator: api.OpEqual, Value: "edge"}}
	next.Tasks[0].Image, next.Tasks[0].Resources.Memory = "hello:2", 256
	next.Tasks[0].Env = map[string]string{"LOG": "debug", "KEY": "2"}
	old.Tasks[0].Sensitive, next.Tasks[0].Sensitive = []string{"KEY"}, []string{"KEY"}
	fresh := &api.Job{Name: "cron", Type: api.JobBatch, Priority: 50, Tasks: []*api.Task{api.DefaultTask("cron")}}
	fresh.Tasks[0].Image = "cron:\x1b[31m1"
	same := webJob(1)
	return &api.Forecast{CheckIndex: 42, Index: 99, Jobs: []api.JobForecast{
		{
			Name:        "web",
			Version:     5,
			ModifyIndex: 42,
			Changed:     true,
			Diff:        api.DiffJobs(old, next),
			Tasks: []api.TaskForecast{{
				Task: "web", Effect: api.EffectDestructive, Wanted: 4, Replace: 3,
				RollOut: next.Tasks[0].RollOut(api.JobService, 3, api.OrderStopFirst),
				Gap:     &api.Gap{Instances: 1, RawReason: reason.OrderNoRoom.New()},
				Nodes:   []api.NodeCount{{Node: "n1", Count: 2}, {Node: "n2", Count: 1}},
				Explanation: &api.Explanation{
					Task:   "web",
					Wanted: 4,
					Placed: 3,
					Nodes:  3,
					Filters: []api.FilterCount{
						{
							FilterResult: api.FilterResult{
								Filter: api.Filter{Kind: api.FilterMemory},
								Need:   256,
								Least:  96,
								Most:   128,
							},
							Nodes: 2,
						},
						{
							FilterResult: api.FilterResult{
								Filter: api.Filter{Kind: api.FilterReady},
								Seen:   reason.NodeStatus.New("down"),
							},
							Nodes: 1,
						},
					},
					Nearest: &api.NearestMiss{
						Node:         "n2",
						FilterResult: api.FilterResult{Filter: api.Filter{Kind: api.FilterMemory}},
					},
				}}},
		},
		{
			Name:    "cron",
			Version: 1,
			Changed: true,
			Diff:    api.DiffJobs(nil, fresh),
			Tasks: []api.TaskForecast{
				{
					Task:   "cron",
					Effect: api.EffectCreate,
					Wanted: 1,
					Place:  1,
					Nodes:  []api.NodeCount{{Node: "n1", Count: 1}},
				},
			},
		},
		{Name: "db", Version: 2, ModifyIndex: 7, Diff: api.DiffJobs(same, same)},
	}}
}

type fixedForecast struct {
	api.Cluster
	forecast  *api.Forecast
	err       error
	submitted api.Submission
}

func (c *fixedForecast) PlanJobs(_ context.Context, s api.Submission) (*api.Forecast, error) {
	c.submitted = s
	wording.PlainForecast(c.forecast)
	return c.forecast, c.err
}

func TestPlan(t *testing.T) {
	c := &fixedForecast{}
	c.forecast = someForecast()
	p := newTerminal(t, c)
	p.cube(1, "task", "plan", "-var", "x=1", webFile(t))
	text := p.stdout.String()
	file := text[strings.LastIndex(text, " ")+1:]
	golden(t, "task_plan", strings.Replace(text, file, "web.hcl\n", 1))
	if c.submitted.Variables["x"] != "1" || c.submitted.Source == "" {
		t.Errorf("submitted %+v", c.submitted)
	}
	if strings.Contains(text, "\x1b") {
		t.Error("colors, or an escape sequence of an image, in a pipe")
	}

	p = newTerminal(t, c)
	p.columns, p.rows = 100, 24
	p.cube(1, "task", "plan", webFile(t))
	p.shows(cli.Green+"+"+endColor, cli.Red+"-"+endColor, cli.Yellow+"~"+endColor)
}

func TestPlanExitCode(t *testing.T) {
	c := &fixedForecast{}
	c.forecast = &api.Forecast{Jobs: []api.JobForecast{{Name: "web", Version: 3, ModifyIndex: 8,
		Diff: &api.Diff{Kind: api.DiffNone}}}}
	p := newTerminal(t, c)
	p.cube(0, "task", "plan", webFile(t))
	if want := "= job \"web\": no changes to version 3\n"; p.stdout.String() != want {
		t.Errorf("%q, want %q", p.stdout.String(), want)
	}
	p = newTerminal(t, c)
	p.cube(0, "task", "plan", "-json", webFile(t))
	p.shows(`"CheckIndex": 0`)

	c.err = api.Errorf(api.CodeInvalid, "web.hcl:1:1: no")
	p = newTerminal(t, c)
	p.cube(255, "task", "plan", webFile(t))
	p.complains("Error planning", "web.hcl:1:1: no")
	for _, args := range [][]string{{}, {"a", "b"}, {"-nope", "x"}, {"/does/not/exist"}, {"-json", "-t", "x", "y"}} {
		p = newTerminal(t, c)
		p.cube(255, append([]string{"task", "plan"}, args...)...)
	}
}
