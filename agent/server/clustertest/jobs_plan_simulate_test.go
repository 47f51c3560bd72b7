package clustertest

import (
	"encoding/json"
	"strings"
	"testing"

	"cube/api"
	"cube/fsm"
	"cube/internal/test/cubetest"
	"cube/internal/test/memnet"
)

const secretFile = `
variable "key" {
  type      = string
  sensitive = true
}
task "web" {
  image = "nginx:1"
  env   = { KEY = var.key, A = "1" }
}
`

func TestPlanExplainAndSimulate(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		ctx := cubetest.AsOwner()
		c := cubetest.Empty(t)
		m := cubetest.LeaderOf(c.StartServer(1, "s1", cubetest.Dev))
		n := c.FakeNode(1)
		n.Connect(m)
		n.Register(m)

		before := m.Snapshot().Index()
		f, err := m.Jobs.PlanJobs(ctx, api.Submission{Source: secretFile, Variables: map[string]string{"key": "hush"}})
		if err != nil || len(f.Jobs) != 1 || f.CheckIndex != 0 || f.Jobs[0].Tasks[0].Place != 1 ||
			f.Jobs[0].Tasks[0].Nodes[0].Node != "node-1" {
			t.Fatalf("got plan %+v, %v", f, err)
		}
		if after := m.Snapshot(); after.Index() != before || after.Job("web") != nil {
			t.Errorf("planning changed the state: index %d, was %d", after.Index(), before)
		}
		none := f.CheckIndex
		if _, err := m.Jobs.RegisterJobs(ctx, api.Submission{Source: secretFile,
			Variables:  map[string]string{"key": "hush"},
			CheckIndex: &none}, api.WriteMeta{Who: "ada@host"}); err != nil {
			t.Fatal(err)
		}
		again, err := m.Jobs.RegisterJobs(ctx, api.Submission{Source: secretFile,
			Variables: map[string]string{"key": "other"}, CheckIndex: &none}, api.WriteMeta{})
		cubetest.WantCode(t, err, api.CodeConflict)
		if again != nil || m.Snapshot().Job("web").Version != 1 {
			t.Errorf("a rejected submission changed the job: %+v", again)
		}

		m.Until("placed", func(s *fsm.Snapshot) bool { return s.Open("web") == nil })
		f, err = m.Jobs.PlanJobs(ctx, api.Submission{Source: secretFile, Variables: map[string]string{"key": "other"}})
		if err != nil || !f.Changes() || f.Jobs[0].Tasks[0].Replace != 1 ||
			f.CheckIndex != m.Snapshot().Job("web").ModifyIndex {
			t.Fatalf("got plan %+v, %v", f, err)
		}
		text, _ := json.Marshal(f)
		if strings.Contains(string(text), "hush") || strings.Contains(string(text), "other") ||
			!strings.Contains(string(text), "KEY") {
			t.Errorf("the plan contains a secret, or does not show its change: %s", text)
		}
		reason, err := m.Jobs.ExplainJob(ctx, "web")
		if err != nil || len(reason.Tasks) != 1 || reason.Tasks[0].Nearest != -1 ||
			reason.Tasks[0].Nodes[0].Score == nil {
			t.Fatalf("got explanation %+v, %v", reason, err)
		}
		if r := reason.Tasks[0].Instances; len(r) != 1 || r[0].Node != "node-1" || r[0].Cause != api.CauseRegister ||
			r[0].Evaluation == "" {
			t.Errorf("got instances %+v", r)
		}
		cubetest.WantCode(t, second(m.Jobs.ExplainJob(ctx, "nobody")), api.CodeNotFound)

		for _, q := range []api.Query{{}, {Stale: true}} {
			status, meta, err := m.Status.ClusterStatus(ctx, q)
			if err != nil || status.Voters != 1 || status.Healthy != 1 || status.Spare != 0 || status.Leader == "" ||
				status.Nodes.Ready != 1 || meta.Stale != q.Stale ||
				len(status.Servers) != 1 || status.Servers[0].Behind != 0 ||
				status.NodeLossCheck.Tolerated != api.ToleratedNo {
				t.Errorf("got status %+v with %+v, %v", status, meta, err)
			}
		}

		before = m.Snapshot().Index()
		file := api.Submission{Source: secretFile, Variables: map[string]string{"key": "other"}}
		for _, q := range []api.Query{{}, {Stale: true}} {
			sim, meta, err := m.Jobs.Simulate(ctx, api.SimulationRequest{Changes: []api.Assumption{{NodeDown: "node-1"},
				{Run: &file}}}, q)
			if err != nil || sim.Missing != 1 || sim.Fits() || len(sim.Jobs) != 1 || meta.Stale != q.Stale ||
				m.Snapshot().Index() != before {
				t.Fatalf("got simulation %+v with %+v, %v", sim, meta, err)
			}
			task := sim.Jobs[0].Tasks[0]
			if sim.Summary != "Not everything would fit: 1 instance not placed" || task.Summary != "1 not placed" ||
				len(task.Reasons) != 1 || !strings.Contains(task.Reasons[0], "the only node is not ready") {
				t.Errorf("got the sentences %q, %q and %q", sim.Summary, task.Summary, task.Reasons)
			}
		}
		for _, of := range []struct {
			code    api.Code
			suppose []api.Assumption
		}{
			{api.CodeInvalid, nil}, {api.CodeInvalid, make([]api.Assumption, 1)},
			{api.CodeInvalid, make([]api.Assumption, api.MaxAssumptions+1)},
			{api.CodeInvalid, []api.Assumption{{NodeDown: "node-1", Drain: "node-1"}}},
			{api.CodeNotFound, []api.Assumption{{NodeDown: "node-9"}}},
			{api.CodeNotFound, []api.Assumption{{Scale: &api.ScaleAssumption{Job: "nope"}}}},
			{api.CodeInvalid, []api.Assumption{{Scale: &api.ScaleAssumption{Job: "web", Count: -1}}}},
			{api.CodeInvalid, []api.Assumption{{Run: &api.Submission{}}}},
		} {
			_, _, err := m.Jobs.Simulate(ctx, api.SimulationRequest{Changes: of.suppose}, api.Query{})
			cubetest.WantCode(t, err, of.code)
		}
		_, err = m.Jobs.PlanJobs(ctx, api.Submission{Source: `task "web" { imag = "x" }`})
		cubetest.WantCode(t, err, api.CodeInvalid)
	})
}
