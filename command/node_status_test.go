package command

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"cube/api"
	"cube/command/cli"
)

// localNode stands for an agent whose own node has the given ID.
type localNode struct {
	api.Cluster
	id string
}

func (c localNode) Health(context.Context) (*api.Health, error) { return &api.Health{Node: c.id}, nil }

func TestNodeStatusSelf(t *testing.T) {
	withSample(t, func(t *testing.T, c *sample, _ *terminal) {
		populated(c)
		p := newTerminal(t, localNode{c, ""})
		p.cube(1, "node", "status", "-self")
		p.complains("this agent is not running in client mode")
		p = newTerminal(t, localNode{c, c.nodes[1].ID})
		p.cube(0, "node", "status", "-self")
		p.shows("Name         = n2\n")
		p.cube(1, "node", "status", "-self", "n1")
		p.complains("-self cannot be combined with a node argument")
	})
}

// A node is shown even if its usage or its events are not available.
func TestNodeStatusWithoutUsageAndEvents(t *testing.T) {
	withSample(t, func(t *testing.T, c *sample, _ *terminal) {
		n := c.addNode("n1", nil)
		job := webJob(1)
		c.place(job, "web", 0, n, nowRunning)
		c.usage.Silent = []api.SilentNode{{ID: n.ID, Name: "n1", Reason: "it is not connected"}}
		p := newTerminal(t, onEvents{c, func(context.Context, api.EventRequest, func(api.EventBatch) error) error {
			return api.Errorf(api.CodeBusy, "too many readers")
		}})
		p.cube(0, "node", "status", "n1")
		p.shows("web[0]", "n1: usage not available: it is not connected",
			"CPU     4         0 (0%)      -                  -\n")
		if strings.Contains(p.stdout.String(), "Recent events") {
			t.Errorf("events from nowhere:\n%s", p.stdout.String())
		}
	})
}

// Terminal instances are omitted, except for failed ones that were not replaced.
func TestNodeStatusLeavesOutEndedInstances(t *testing.T) {
	withSample(t, func(t *testing.T, c *sample, p *terminal) {
		n, job := c.addNode("n1", nil), webJob(5)
		for slot, change := range []func(a *api.Allocation){
			func(a *api.Allocation) { a.Phase = api.PhaseRunning },
			func(a *api.Allocation) { a.Phase = api.PhaseFailed },
			func(a *api.Allocation) { a.Phase, a.ReplacedBy = api.PhaseFailed, "1234" },
			func(a *api.Allocation) { a.Phase, a.Desired = api.PhaseComplete, api.DesiredStop },
			func(a *api.Allocation) { a.Phase = api.PhaseLost },
		} {
			c.place(job, "web", slot, n, change)
		}
		p.cube(0, "node", "status", "n1")
		p.shows("web[0]", "web[1]", "3 ended instances not shown. Use -verbose to list all")
		if text := p.stdout.String(); strings.Contains(text, "web[2]") || strings.Contains(text, "web[3]") ||
			strings.Contains(text, "web[4]") {
			t.Errorf("what is over is shown:\n%s", text)
		}
		p.stdout = buffer{}
		p.cube(0, "node", "status", "n1", "-verbose")
		p.shows("web[2]", "web[3]", "web[4]")
		if strings.Contains(p.stdout.String(), "not shown") {
			t.Errorf("all are shown:\n%s", p.stdout.String())
		}
	})
}

func TestNodesSummary(t *testing.T) {
	node := func(status api.NodeStatus, ineligible bool) *api.NodeView {
		return &api.NodeView{Node: api.Node{Status: status, Ineligible: ineligible,
			Resources: api.Resources{CPU: 2000, Memory: 8192}}, Held: api.Resources{CPU: 500, Memory: 3072}}
	}
	nodes := []*api.NodeView{node(api.NodeReady, false), node(api.NodeDown, false), node(api.NodeReady, true),
		node(api.NodeInitializing, false), node(api.NodeReady, false)}
	if got, want := nodesSummary(nodes),
		"5 nodes: 2 ready, 1 ineligible, 1 initializing, 1 down; reserved: CPU 2/8, memory 12/32 GiB"; got != want {
		t.Errorf("%q, want %q", got, want)
	}
}

func TestEligibilityText(t *testing.T) {
	now := time.Date(2026, 11, 23, 12, 0, 0, 0, time.UTC)
	for _, c := range []struct {
		since   time.Duration // 0 if unknown
		by, why string
		want    string
	}{
		{0, "", "", "ineligible"},
		{time.Hour, "", "", "ineligible since 1h ago"},
		{time.Hour, "alice", "", "ineligible since 1h ago by alice"},
		{time.Hour, "alice", "new disks", "ineligible since 1h ago by alice: new disks"},
	} {
		n := &api.NodeView{Node: api.Node{Ineligible: true, EligibilityBy: c.by, EligibilityReason: c.why}}
		if c.since > 0 {
			n.EligibilityAt = now.Add(-c.since)
		}
		if got := eligibilityText(cli.Format{Now: now}, n); got != c.want {
			t.Errorf("%q, want %q", got, c.want)
		}
	}
}

// Instance events must not crowd out node events.
func TestLatestPerTopic(t *testing.T) {
	var events []*api.EventView
	for i := range 9 {
		events = append(events, &api.EventView{Topic: api.TopicAllocation, Text: fmt.Sprint("a", i)})
		if i < 2 {
			events = append(events, &api.EventView{Topic: api.TopicNode, Text: fmt.Sprint("n", i)})
		}
	}
	var got []string
	for _, e := range latestPerTopic(events, 3) {
		got = append(got, e.Text)
	}
	if want := "n0 n1 a6 a7 a8"; strings.Join(got, " ") != want {
		t.Errorf("%q, want %q", got, want)
	}
}
