package command

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"cube/api"
)

// failedWeb adds a job with a failed instance, and returns the ID of that instance.
func failedWeb(c *sample, change func(*api.Allocation)) (job *api.Job, node *api.NodeView, id string) {
	node, job = c.addNode("n1", nil), webJob(1)
	job.Version = 1
	c.addJob(job, api.JobPending, 0)
	id = c.place(job, "web", 0, node, func(a *api.Allocation) {
		a.Phase, a.StartedAt, a.Message = api.PhaseFailed, time.Now(), "exit code 3; no restart left"
		if change != nil {
			change(a)
		}
	})
	return job, node, id
}

func TestStatusShowsRecentEventsAndOutput(t *testing.T) {
	withSample(t, func(t *testing.T, c *sample, p *terminal) {
		_, _, id := failedWeb(c, nil)
		for i := range 7 {
			c.stdout[id] += fmt.Sprintln("out", i)
			c.stderr[id] += fmt.Sprintln("err", i)
			c.events = append(c.events, &api.EventView{At: time.Now(), Job: "web", Task: "web",
				Text: fmt.Sprint("event ", i)})
		}
		p.cube(0, "task", "status", "-verbose", "web")
		p.shows("Recent events\n2000-01-01T00:00:00Z  event 2 ", "Z  event 6 ",
			"Last output from web[0] (stderr)\n    err 2\n    err 3\n    err 4\n    err 5\n    err 6\n\n",
			"See also: cube task explain web, cube task timeline web, cube logs web\n")
		if text := p.stdout.String(); strings.Contains(text, "event 1") || strings.Contains(text, "err 1") ||
			strings.Contains(text, "out ") {
			t.Errorf("more than the end of it:\n%s", text)
		}
		p.cube(0, "task", "status", "web", "-t",
			`{{range .Events}}{{.Text}}, {{end}}{{range .Output}}{{.Instance}} {{.Stream}} {{join .Lines " "}}{{end}}`)
		p.shows("event 2, event 3, event 4, event 5, event 6, web[0] stderr err 2 err 3 err 4 err 5 err 6\n")
	})
}

func TestLastOutputWithEmptyStderr(t *testing.T) {
	withSample(t, func(t *testing.T, c *sample, p *terminal) {
		_, _, id := failedWeb(c, nil)
		p.cube(0, "task", "status", "web")
		p.shows("Last output from web[0]\n    (no output)\n")
		c.stdout[id] = "no such table \x1b[2J\n"
		p.cube(0, "task", "status", "web")
		p.shows("Last output from web[0] (stdout)\n    no such table \\x1b[2J\n")
	})
}

// If a node is unreachable, only the output of its instances is missing.
func TestLastOutputOfUnreachableNode(t *testing.T) {
	withSample(t, func(t *testing.T, c *sample, _ *terminal) {
		_, _, id := failedWeb(c, nil)
		p := newTerminal(t, failLogs(c, id, api.Errorf(api.CodeUnavailable, "its node does not answer")))
		p.cube(0, "task", "status", "web")
		p.shows("Last output from web[0]\n    (not available: its node does not answer)\n", "See also")
	})
}

func TestMoreFailingInstancesAreCounted(t *testing.T) {
	withSample(t, func(t *testing.T, c *sample, p *terminal) {
		job, node, _ := failedWeb(c, nil)
		job.Tasks[0].Count = 3
		for slot := 1; slot < 3; slot++ {
			c.place(job, "web", slot, node, func(a *api.Allocation) {
				a.Phase, a.StartedAt = api.PhaseFailed, time.Now()
			})
			p.cube(0, "task", "status", "web")
		}
		p.shows("\n1 more instance is failing\n", "\n2 more instances are failing\n")
	})
}

// A replacement may not have written anything yet. Until it is healthy, the failed instance is shown.
func TestLastOutputUntilReplacementIsHealthy(t *testing.T) {
	withSample(t, func(t *testing.T, c *sample, p *terminal) {
		job, node, id := failedWeb(c, nil)
		c.stderr[id] = "panic: no database\n"
		c.place(job, "web", 0, node, nil)
		next := c.allocs[1]
		for _, phase := range []api.Phase{api.PhasePending, api.PhaseRunning} {
			if phase == api.PhaseRunning {
				nowRunning(next)
			}
			p.stdout = buffer{}
			p.cube(0, "task", "status", "web")
			p.shows("Last output from web[0] (stderr)\n    panic: no database\n")
		}
		next.Health = api.HealthHealthy
		p.stdout = buffer{}
		p.cube(0, "task", "status", "web")
		if text := p.stdout.String(); strings.Contains(text, "panic") || strings.Contains(text, "task logs") {
			t.Errorf("it was replaced healthily:\n%s", text)
		}
	})
}

type brokenTimeline struct{ api.Cluster }

func (brokenTimeline) JobTimeline(context.Context, string, api.Query) ([]*api.EventView, api.ReadMeta, error) {
	return nil, api.ReadMeta{}, api.Errorf(api.CodeInternal, "broken")
}

func TestStatusWithoutATimeline(t *testing.T) {
	c := newSample()
	failedWeb(c, nil)
	p := newTerminal(t, brokenTimeline{c})
	p.cube(0, "task", "status", "web")
	if text := p.stdout.String(); strings.Contains(text, "Recent events") || !strings.Contains(text, "See also") {
		t.Errorf("shown:\n%s", text)
	}
	p.complains("Warning: failed to read the recent events: broken")
}
