package command

import (
	"strings"
	"testing"
	"time"

	"github.com/charmbracelet/x/ansi"

	"cube/api"
	"cube/api/wording"
	"cube/command/cli"
	"cube/internal/model"
)

func TestGoldenOutput(t *testing.T) {
	for name, line := range map[string]string{
		"task_status":         "task status",
		"task_status_web":     "status web",
		"task_status_pay":     "task status shop/pay",
		"task_status_verbose": "task status web -verbose",
		"node_status":         "node status",
		"node_status_n1":      "node status n1",
		"node_status_verbose": "node status n1 -verbose",
		"node_status_n2":      "node status n2",
		"alloc_status":        "alloc status",
		"server_members":      "server members",
		"raft_list_peers":     "operator raft list-peers",
	} {
		t.Run(name, func(t *testing.T) {
			withSample(t, func(t *testing.T, c *sample, p *terminal) {
				populated(c)
				p.cube(0, strings.Fields(line)...)
				golden(t, name, p.stdout.String())
			})
		})
	}
}

func TestStatusShowsHealth(t *testing.T) {
	withSample(t, func(t *testing.T, c *sample, p *terminal) {
		n, job := c.addNode("n1", nil), webJob(3, api.DefaultCheck("up"))
		job.Version = 2
		c.addJob(job, api.JobRunning, 3).Summary.Healthy = 1
		for slot, health := range []api.HealthStatus{api.HealthHealthy, api.HealthUnhealthy, api.HealthUnknown} {
			c.place(job, "web", slot, n, nowRunning)
			c.allocs[slot].Health = health
		}
		c.allocs[1].Message = "check up: 503 Service Unavailable: no database"
		c.stdout[c.allocs[1].ID] = "the database does not answer\n"
		p.cube(0, "status", "web")
		golden(t, "task_status_health", p.stdout.String())
		p.cube(0, "status", "web", "-json")
		p.shows(`"Health": "unhealthy"`, `"Healthy": 1`)
	})
}

func TestDevices(t *testing.T) {
	withSample(t, func(t *testing.T, c *sample, p *terminal) {
		n := c.addNode("n1", func(n *api.NodeView) {
			n.Attributes["device.trouble"] = "GPU 0000:07:00.0: the GPU is not initialized and has no UUID yet"
		})
		id := c.place(webJob(1), "web", 0, n, func(a *api.Allocation) {
			a.Devices = []api.DeviceClaim{{Type: "gpu", ID: gpu, Share: 250},
				{Type: "kvm", ID: "/dev/kvm\x1b[2J", Share: api.WholeDevice}}
		})
		p.cube(0, "alloc", "status", id)
		p.shows("Type  ID                                        Share")
		p.shows("gpu   GPU-1f0e0c9a-0000-0000-0000-000000000001  0.25")
		p.cube(0, "alloc", "status", id, "-json")
		p.shows(`"Share": 250`)
		p.cube(0, "node", "status")
		p.shows("n1: A device is missing", "device not available: GPU 0000:07:00.0: the GPU is not initialized and has no UUID yet")
		if strings.Contains(p.stdout.String(), "\x1b") {
			t.Error("a terminal would act on an ID")
		}
	})
}

func TestWriteJSON(t *testing.T) {
	withSample(t, func(t *testing.T, c *sample, p *terminal) {
		job := webJob(1)
		job.Version, job.Tasks[0].Env = 1, map[string]string{"PASSWORD": "<sensitive>"}
		c.addJob(job, api.JobPending, 0)
		p.cube(0, "status", "web", "-json")
		p.cube(0, "status", "web", "-t", "{{json .Job}}")
		if n := strings.Count(p.stdout.String(), `"<sensitive>"`); n != 2 {
			t.Errorf("%d of 2 as they are:\n%s", n, p.stdout.String())
		}
	})
}

func TestNoExitBeforeStart(t *testing.T) {
	withSample(t, func(t *testing.T, c *sample, p *terminal) {
		code := 0
		id := c.place(webJob(1), "web", 0, c.addNode("n1", nil), func(a *api.Allocation) {
			a.ExitCode, a.FinishedAt, a.Restarts, a.Message = &code, time.Now(), 1, "start failed: no such image"
		})
		p.cube(0, "alloc", "status", id)
		if text := p.stdout.String(); strings.Contains(text, "Last Exit") || strings.Contains(text, "Finished") {
			t.Errorf("an end of what never began:\n%s", text)
		}
	})
}

// On a terminal, addresses are never shortened. With -verbose or in a pipe, no column is shortened.
func TestNarrowTerminalsKeepAddresses(t *testing.T) {
	withSample(t, func(t *testing.T, c *sample, p *terminal) {
		populated(c)
		for _, columns := range []int{40, 80, 100} {
			p.columns = columns
			p.rows = 24
			p.stdout = buffer{}
			p.cube(0, "status", "web")
			p.cube(0, "server", "members")
			p.shows("10.0.0.1:23411", "admin=10.0.0.2:20001,http=10.0.0.2:20000", "fd00::2")
		}
		p.stdout = buffer{}
		p.columns = 80
		p.cube(0, "node", "status")
		text := colors.ReplaceAllString(p.stdout.String(), "")
		header, _, _ := strings.Cut(text, "\n")
		if ansi.StringWidth(header) > 80 || strings.Contains(header, "Version") ||
			!strings.Contains(header, "Last Contact") {
			t.Errorf("on 80 columns the header is %q", header)
		}
		p.stdout = buffer{}
		p.cube(0, "status", "-verbose", "web")
		p.cube(0, "node", "status", "-verbose")
		if strings.Contains(p.stdout.String(), "…") {
			t.Errorf("-verbose is shortened:\n%s", p.stdout.String())
		}
	})
}

func TestStatusLeavesOutOldHistory(t *testing.T) {
	withSample(t, func(t *testing.T, c *sample, p *terminal) {
		node := c.addNode("n1", nil)
		job := webJob(1)
		job.Version = 1
		c.addJob(job, api.JobPending, 0)
		ended := func(a *api.Allocation) { a.Phase, a.Desired = api.PhaseComplete, api.DesiredStop }
		first, second := c.place(job, "web", 0, node, ended), c.place(job, "web", 0, node, ended)
		beyond := c.place(job, "web", 1, node, ended)
		running := c.place(job, "web", 0, node, nil)
		leftover := c.place(job, "web", 2, node, nil) // still stopping
		p.cube(0, "status", "web")
		p.shows(running[:8], leftover[:8], "cube status -verbose web")
		for _, id := range []string{first, second, beyond} {
			if strings.Contains(p.stdout.String(), id[:8]) {
				t.Errorf("%s is shown:\n%s", id, p.stdout.String())
			}
		}
		p.stdout = buffer{}
		p.cube(0, "status", "web", "-verbose")
		p.shows(first, second, beyond, running, leftover)
	})
}

func TestAllocationAndEvaluations(t *testing.T) {
	withSample(t, func(t *testing.T, c *sample, p *terminal) {
		id := populated(c)
		p.cube(0, "alloc", "status", id[:5])
		golden(t, "alloc_status_one", p.stdout.String())
		p.stdout = buffer{}
		older, newer := model.EvaluationView(c.evals[0], sampleIDs(), wording.Reason),
			model.EvaluationView(c.evals[1], sampleIDs(), wording.Reason)
		printEvaluation(p.session(), cli.Format{Now: time.Now()}, newer)
		golden(t, "eval_status_one", p.stdout.String())
		p.fresh()
		printEvaluationList(p.session(), cli.Format{Now: time.Now()}, []*api.EvaluationView{newer, older})
		golden(t, "eval_status", p.stdout.String())
	})
}

// TestRemoteTextCannotTouchTheTerminal checks that control characters in API responses are escaped.
func TestRemoteTextCannotTouchTheTerminal(t *testing.T) {
	const evil = "x\x1b[2J\x1b]0;t\x07\r\n\u202e\x9b\x80y"
	for _, line := range []string{"task status", "task status web", "node status", "node status n1", "alloc status",
		"alloc status -verbose", "server members", "operator raft list-peers"} {
		withSample(t, func(t *testing.T, c *sample, p *terminal) {
			id := populated(c)
			c.jobs[1].Job.Datacenters = []string{evil}
			n := c.nodes[0]
			n.Attributes = map[string]string{evil: evil}
			n.Meta = map[string]string{"rack": evil}
			n.Version = evil
			n.StatusReason = evil
			n.Datacenter = evil
			n.Drivers = map[string]api.DriverInfo{evil: {Detected: true, Reason: evil}}
			c.members[0].Name = evil
			c.members[0].GossipAddr = evil
			c.peers[0].LastSeen = evil
			c.evals[1].Explanations[0].Filters[0].Seen = evil
			a := c.allocs[1]
			a.NodeName, a.Message, a.Restarts, a.StartedAt = evil, evil, 3, time.Now()
			c.stdout[id] = evil
			p.cube(0, strings.Fields(line)...)
			if i := strings.IndexFunc(p.stdout.String(), func(r rune) bool {
				return r != '\n' && cli.Printable(string(r)) != string(r)
			}); i >= 0 {
				t.Errorf("cube %s prints a control character: %q", line, p.stdout.String()[i:])
			}
			if !strings.Contains(p.stdout.String(), `x\x1b[2J`) && line != "task status" {
				t.Errorf("cube %s hides the text:\n%s", line, p.stdout.String())
			}
		})
	}
}

func TestTablesFitTheTerminal(t *testing.T) {
	withSample(t, func(t *testing.T, c *sample, p *terminal) {
		populated(c)
		p.columns, p.rows = 95, 24
		p.cube(0, "node", "status")
		tables, _, _ := strings.Cut(p.stdout.String(), "Problems") // Reasons are never shortened.
		for line := range strings.Lines(tables) {
			if w := ansi.StringWidth(strings.TrimSuffix(line, "\n")); w > p.columns {
				t.Errorf("%d columns wide on a terminal of %d: %q", w, p.columns, line)
			}
		}
		p.shows(cli.Green+"ready"+endColor, cli.Red+"down"+endColor, startBold+"ID")
		for _, off := range [][]string{{"-no-color"}, nil} {
			p.stdout = buffer{}
			if off == nil {
				p.env["NO_COLOR"] = "1"
			}
			p.cube(0, append([]string{"node", "status"}, off...)...)
			if strings.Contains(p.stdout.String(), "\x1b") {
				t.Errorf("colors with %v, NO_COLOR=%q", off, p.env["NO_COLOR"])
			}
		}
	})
}

func TestTemplate(t *testing.T) {
	withSample(t, func(t *testing.T, c *sample, p *terminal) {
		populated(c)
		p.cube(0, "node", "status", "-t", "{{range .}}{{.Name}} {{.Status}}\n{{end}}")
		if got, want := p.stdout.String(), "n1 ready\nn2 ready\nn3 down\n"; got != want {
			t.Errorf("got %q, want %q", got, want)
		}
		p.cube(1, "node", "status", "-t", "{{range .}}{{.Nonsense}}{{end}}")
		p.complains("Error executing the -t template: ")
	})
}

func TestInstanceTableDropsColumns(t *testing.T) {
	withSample(t, func(t *testing.T, c *sample, p *terminal) {
		populated(c)
		p.columns, p.rows = 80, 24
		p.cube(0, "status", "web")
		p.shows("10.0.0.1:23411")
		for line := range strings.Lines(p.stdout.String()) {
			line = strings.TrimSuffix(line, "\n")
			if strings.Contains(line, "10.0.0.") && (ansi.StringWidth(line) > 80 || strings.Contains(line, "…")) {
				t.Errorf("the row is truncated or too wide: %q", line)
			}
		}
	})
}
