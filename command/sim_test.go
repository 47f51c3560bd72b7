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

// someSimulation contains everything that a simulation can report.
func someSimulation() *api.Simulation {
	node := func(name, gone string, leave, arrive int, before, after int64) api.NodeOutcome {
		total := api.Resources{CPU: 4000, Memory: 8192, Disk: 100_000}
		return api.NodeOutcome{ID: name, Name: name, Gone: gone, Leave: leave, Arrive: arrive,
			Before: api.Fill{Held: api.Resources{CPU: 400, Memory: before}, Total: total},
			After:  api.Fill{Held: api.Resources{CPU: 400, Memory: after}, Total: total}}
	}
	return &api.Simulation{
		Totals: api.Totals{Moved: 4, Missing: 1, Placed: 1, Waiting: 2}, Index: 99, Skipped: 3,
		Jobs: []api.JobOutcome{
			{
				Name: "web",
				Tasks: []api.TaskOutcome{
					{
						Task:   "web",
						Totals: api.Totals{Moved: 3, Missing: 1},
						From:   []api.NodeCount{{Node: "n3", Count: 4}},
						To: []api.NodeCount{
							{Node: "n1", Count: 2},
							{Node: "n2", Count: 1},
						},
						Explanation: &api.Explanation{Task: "web", Wanted: 6, Placed: 5, Nodes: 3,
							Filters: []api.FilterCount{
								{
									FilterResult: api.FilterResult{
										Filter: api.Filter{Kind: api.FilterMemory},
										Need:   1024,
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
							}},
					},
				},
			},
			{Name: "shop", Tasks: []api.TaskOutcome{
				{Task: "cart", Totals: api.Totals{Moved: 1}, From: []api.NodeCount{{Node: "n3", Count: 1}},
					To: []api.NodeCount{{Node: "n1", Count: 1}}},
				{Task: "pay", Totals: api.Totals{Placed: 1}, To: []api.NodeCount{{Node: "n2", Count: 1}}}}},
		},
		Nodes: []api.NodeOutcome{node("n3", "down", 5, 0, 5120, 0), node("n1", "", 0, 3, 4096, 8100),
			node("n2", "", 0, 2, 6144, 8064)},
		Before: api.Fill{Held: api.Resources{CPU: 1200, Memory: 15360},
			Total: api.Resources{CPU: 12000, Memory: 24576, Disk: 300_000}},
		After: api.Fill{Held: api.Resources{CPU: 1200, Memory: 16164},
			Total: api.Resources{CPU: 8000, Memory: 16384, Disk: 200_000}},
	}
}

type fixedSimulation struct {
	api.Cluster
	sim     *api.Simulation
	request api.SimulationRequest
}

func (c *fixedSimulation) Simulate(_ context.Context, r api.SimulationRequest,
	_ api.Query) (*api.Simulation, api.ReadMeta, error) {
	c.request = r
	wording.PlainSimulation(c.sim)
	return answer(c.sim)
}

func TestSim(t *testing.T) {
	c := &fixedSimulation{sim: someSimulation()}
	p := newTerminal(t, c)
	p.cube(1, "sim", "node-down", "n3", "scale", "shop/pay=2", "drain", "n4", "run", webFile(t))
	golden(t, "sim", p.stdout.String())
	r := c.request
	if err := r.Check(); err != nil || len(r.Changes) != 4 || r.Changes[0].NodeDown != "n3" ||
		*r.Changes[1].Scale != (api.ScaleAssumption{Job: "shop", Task: "pay", Count: 2}) ||
		r.Changes[2].Drain != "n4" || r.Changes[3].Run.Source == "" {
		t.Errorf("asked %v: %+v", err, r)
	}

	p = newTerminal(t, c)
	p.columns, p.rows = 100, 24
	p.cube(1, "sim", "node-down", "n3")
	p.shows(cli.Red+"Not everything would fit", cli.Yellow+"web: 1 of 6 instances not placed")

	c.sim = &api.Simulation{Totals: api.Totals{Stopped: 2}, Jobs: make([]api.JobOutcome, 25)}
	for i := range c.sim.Jobs {
		c.sim.Jobs[i] = api.JobOutcome{Name: "j", RawMessage: reason.FromText("the scheduler panicked"),
			Tasks: []api.TaskOutcome{{Task: "j", Totals: api.Totals{Stopped: 1}}}}
	}
	p = newTerminal(t, c)
	p.cube(0, "sim", "scale", "web=0")
	p.shows("Everything would fit: 2 instances stopped\n",
		"and 5 more jobs. Use -verbose to list all", "j: the scheduler panicked")
	p = newTerminal(t, c)
	p.cube(0, "sim", "-verbose", "scale", "web=0")
	if strings.Contains(p.stdout.String(), "more jobs") {
		t.Error("-verbose leaves jobs out")
	}
	p = newTerminal(t, c)
	p.cube(0, "sim", "-json", "scale", "web=0")
	p.shows(`"Stopped": 2`)
}

func TestSimErrors(t *testing.T) {
	c := &fixedSimulation{sim: someSimulation()}
	for _, of := range []struct {
		says string
		args []string
	}{
		{"this command requires node-down|drain|scale|run <target>", []string{"node-down"}},
		{"Did you mean node-down?", []string{"node-dwn", "n1"}},
		{"must be one of node-down, drain, scale, run", []string{"elephant", "n1"}},
		{"missing argument after drain", []string{"node-down", "n1", "drain"}},
		{`invalid scale "web": use a name and a count from 0 to 100000, such as web=12`, []string{"scale", "web"}},
		{`invalid scale "web=-1"`, []string{"scale", "web=-1"}},
		{`invalid scale "=3"`, []string{"scale", "=3"}},
		{`Error reading "/does/not/exist"`, []string{"run", "/does/not/exist"}},
		{"cannot be combined", []string{"-json", "-t", "x", "drain", "n1"}},
	} {
		p := newTerminal(t, c)
		p.cube(255, append([]string{"sim"}, of.args...)...)
		p.complains(of.says)
	}
}
