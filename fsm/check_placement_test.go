package fsm

import (
	"strings"
	"testing"

	"cube/api"
	"cube/api/wording"
	"cube/internal/model"
)

func TestPlacementIsChecked(t *testing.T) {
	for _, tc := range []struct {
		name   string
		edit   func(c *cluster, p *model.Plan) // runs after planning and before the commit
		reason string                          // "" if the placement is accepted
	}{
		{"nothing happened", func(*cluster, *model.Plan) {}, ""},
		{"the job changed", func(c *cluster, _ *model.Plan) { c.register(testJob("web", api.JobService, 9)) },
			"changed since"},
		{"the job was stopped", func(c *cluster, _ *model.Plan) { c.ok(&StopJob{Name: "web"}) }, "changed since"},
		{"no such job", func(_ *cluster, p *model.Plan) { p.Jobs[0].Job = "nobody" },
			"changed since"},
		{"no such task", func(_ *cluster, p *model.Plan) { p.Jobs[0].Placements[0].Task = "nobody" },
			"task does not exist in job"},
		{"no such version", func(_ *cluster, p *model.Plan) { p.Jobs[0].Placements[0].Version = 7 },
			"task does not exist in job"},
		{"a slot too many", func(_ *cluster, p *model.Plan) { p.Jobs[0].Placements[0].Slot = 2 },
			"no longer needs this slot"},
		{"the node is unknown", func(_ *cluster, p *model.Plan) { p.Jobs[0].Placements[0].Node = "n9" },
			"no longer exists"},
		{"the node went down", func(c *cluster, _ *model.Plan) { c.ok(&NodesDown{Nodes: []string{"n1"}}) }, "not ready"},
		{"the node is ineligible", func(c *cluster,
			_ *model.Plan) {
			c.ok(&SetEligibility{Node: "n1", Ineligible: true})
		}, "not ready"},
		{"the node restarted", func(c *cluster, _ *model.Plan) {
			n := testNode("n1")
			n.Incarnation = 2
			c.ok(&RegisterNode{Node: n})
		}, "not ready"},
		{"too big", func(_ *cluster, p *model.Plan) { p.Jobs[0].Placements[0].Held.Memory = 9000 },
			"not enough memory on the node (8.8 GiB requested, 8 GiB free)"},
		{"less than nothing", func(_ *cluster, p *model.Plan) { p.Jobs[0].Placements[0].Held.CPU = -1 },
			"resources are negative"},
		{"the room went", func(c *cluster, _ *model.Plan) { c.fill("n1", 3950) },
			"not enough cpu on the node (0.1 requested, 0.05 free)"},
		{"the port went", func(c *cluster, p *model.Plan) {
			p.Jobs[0].Placements[0].Ports = []api.PortBinding{{Label: "http", Host: 8080}}
			c.register(testJob("other", api.JobService, 1))
			q := c.plan("other", api.EvalComplete)
			c.put(q, 0, "n1", 8080)
			c.ok(&CommitPlan{Plan: q})
		}, "port 8080 is in use on the node"},
		{"a port twice", func(_ *cluster, p *model.Plan) {
			p.Jobs[0].Placements[0].Ports = []api.PortBinding{{Label: "a", Host: 80}, {Label: "b", Host: 80}}
		}, "twice"},
		{"no port", func(_ *cluster, p *model.Plan) {
			p.Jobs[0].Placements[0].Ports = []api.PortBinding{{Label: "a", Host: 65536}}
		}, "is invalid"},
		{"a foreign predecessor", func(c *cluster, p *model.Plan) {
			c.register(testJob("other", api.JobService, 1))
			id := c.run("other", 1, "n1")[0]
			c.report(id, api.PhaseFailed)
			p.Jobs[0].Placements[0].Replaces = id
		}, "another slot"},
	} {
		t.Run(tc.name, func(t *testing.T) {
			c := newCluster(t)
			c.nodes("n1")
			c.register(testJob("web", api.JobService, 2))
			p := c.plan("web", api.EvalComplete)
			c.put(p, 1, "n1")
			tc.edit(c, p)
			r := c.ok(&CommitPlan{Plan: p})
			if tc.reason == "" {
				equal(t, "accepted", r.Accepted, 1)
				equal(t, "rejected", len(r.Rejections), 0)
				return
			}
			equal(t, "accepted", r.Accepted, 0)
			if len(r.Rejections) != 1 || !strings.Contains(wording.Reason(r.Rejections[0].Reason), tc.reason) {
				t.Fatalf("rejections: %+v, want %q", r.Rejections, tc.reason)
			}
		})
	}
}

// fill permanently reserves CPU on a node, in thousandths of a core.
func (c *cluster) fill(node string, cpu int64) {
	c.t.Helper()
	c.register(testJob("filler", api.JobService, 1))
	p := c.plan("filler", api.EvalComplete)
	c.put(p, 0, node).Held = api.Resources{CPU: cpu}
	if r := c.ok(&CommitPlan{Plan: p}); r.Accepted != 1 {
		c.t.Fatalf("fill: %v", r.Rejections)
	}
}
