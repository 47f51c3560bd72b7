package command

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"cube/api"
	"cube/internal/lib/signal"
)

func TestPeriodicJob(t *testing.T) {
	bubble(t, func(t *testing.T, c *fakeCluster, p *terminal) {
		j := webJob(1)
		j.Type, j.Periodic = api.JobBatch, &api.Periodic{Crons: []string{"30 2 * * *"}, OnMissed: api.MissedSkip}
		c.launches = func(*api.Job) *api.LaunchStatus {
			return &api.LaunchStatus{Next: []time.Time{time.Now().Add(150 * time.Minute).UTC()}}
		}
		p.cube(0, "run", jobFile(t, j))
		p.shows(`Job "web" version 1 is registered. First run at 2000-01-01 02:30 UTC, in 2h30m`)

		c.jobs["web"].Launched = &api.Launched{Time: time.Now().UTC(), Note: "missed: there was no leader"}
		c.launches = func(*api.Job) *api.LaunchStatus {
			return &api.LaunchStatus{Next: []time.Time{time.Now().Add(150 * time.Minute).UTC()},
				Children: []api.JobSummary{{Name: "web-19991231-0230", Type: api.JobBatch, Status: api.JobComplete,
					Desired: 1, Counts: api.PhaseCounts{Complete: 1}}}}
		}
		p.cube(0, "task", "status", "web")
		p.shows("30 2 * * * (UTC)", "not started: missed: there was no leader", "Next runs",
			"2000-01-01 02:30 UTC, in 2h30m", "web-19991231-0230", "complete")
	})
}

// resizeJob is a parameterized job that requires a size.
func resizeJob() *api.Job {
	j := webJob(1)
	j.Name, j.Type = "resize", api.JobBatch
	j.Parameterized = &api.Parameterized{Payload: api.PayloadRequired, MetaRequired: []string{"size"},
		MetaOptional: []string{"speed"}}
	return j
}

// runsFor simulates instances that run for d and then end in the given phase.
func runsFor(c *fakeCluster, d time.Duration, end api.Phase, message string) func(*fakeCluster, *api.Job) {
	node := c.addNode("n1", nil)
	return func(c *fakeCluster, j *api.Job) {
		if j.Launches() {
			return
		}
		id := c.place(j, "web", 0, node, nil)
		c.evaluate(j.Name, api.EvalComplete)
		c.phase(id, api.PhaseRunning, "")
		signal.Pause(context.Background(), d)
		c.phase(id, end, message)
	}
}

func TestDispatchWaitsForTheEnd(t *testing.T) {
	bubble(t, func(t *testing.T, c *fakeCluster, p *terminal) {
		c.registered = runsFor(c, 3*time.Hour, api.PhaseComplete, "")
		p.cube(0, "run", jobFile(t, resizeJob()))
		p.shows(`Job "resize" version 1 is registered. ` +
			`To run it: cube task dispatch resize -meta size=... -payload FILE`)
		p.stdin.WriteString("{}\n")
		begun := time.Now()
		p.cube(0, "task", "dispatch", "resize", "-meta", "size=3", "-payload", "-")
		p.shows(`Started job "resize-00000001"`, `Job "resize-00000001" is complete`)
		if took := since(begun); took != 3*time.Hour {
			t.Errorf("it took %s", took)
		}
		if r := c.asks.(api.DispatchRequest); string(r.Payload) != "{}\n" || r.Meta["size"] != "3" {
			t.Errorf("asked for %+v", r)
		}
		p.fresh()
		p.cube(0, "task", "status", "resize-00000001")
		p.shows("Parent", "resize", "Dispatched", "size=3, 3 bytes of payload")
	})
}

func TestDispatchFails(t *testing.T) {
	bubble(t, func(t *testing.T, c *fakeCluster, p *terminal) {
		c.registered = runsFor(c, time.Minute, api.PhaseFailed, "exit code 3")
		p.cube(0, "run", jobFile(t, resizeJob()))
		p.cube(2, "task", "dispatch", "resize", "-meta", "size=3", "-payload", writePayload(t, 5))
		p.shows(`Job "resize-00000001" has failed`, "web[0]: exit code 3")
	})
}

// A dispatched job waits for free capacity.
func TestDispatchWaitsForCapacity(t *testing.T) {
	bubble(t, func(t *testing.T, c *fakeCluster, p *terminal) {
		node := c.addNode("n1", nil)
		c.registered = func(c *fakeCluster, j *api.Job) {
			if j.Launches() {
				return
			}
			c.evaluate(j.Name, api.EvalBlocked, api.Explanation{Task: "web", Wanted: 1, Nodes: 1,
				Filters: []api.FilterCount{
					{
						FilterResult: api.FilterResult{
							Filter: api.Filter{Kind: api.FilterMemory},
							Need:   1024,
							Least:  96,
							Most:   96,
						},
						Nodes: 1,
					},
				}})
			signal.Pause(context.Background(), time.Hour)
			c.evaluate(j.Name, api.EvalComplete)
			id := c.place(j, "web", 0, node, nil)
			c.phase(id, api.PhaseRunning, "")
			c.phase(id, api.PhaseComplete, "")
		}
		p.cube(0, "run", jobFile(t, resizeJob()))
		p.cube(0, "task", "dispatch", "resize", "-meta", "size=3", "-payload", writePayload(t, 5))
		p.shows("memory", `Job "resize-00000001" is complete`)
		p.cube(2, "task", "dispatch", "resize", "-meta", "size=3", "-payload", writePayload(t, 5), "-timeout", "10m")
		p.shows(`Timed out after 10m: job "resize-00000002" version 1 has 0 of 1 instances complete`)
	})
}

// A dispatched job also waits for nodes that have no free capacity yet.
func TestDispatchWaitsForEachNode(t *testing.T) {
	bubble(t, func(t *testing.T, c *fakeCluster, p *terminal) {
		n1, n2 := c.addNode("n1", nil), c.addNode("n2", nil)
		c.registered = func(c *fakeCluster, j *api.Job) {
			if j.Launches() {
				return
			}
			completes := func(slot int, n *api.NodeView) {
				id := c.place(j, "web", slot, n, nil)
				c.phase(id, api.PhaseRunning, "")
				c.phase(id, api.PhaseComplete, "")
			}
			c.evaluate(j.Name, api.EvalBlocked, api.Explanation{Task: "web", Wanted: 2, Placed: 1, Nodes: 2,
				Filters: []api.FilterCount{
					{
						FilterResult: api.FilterResult{
							Filter: api.Filter{Kind: api.FilterMemory},
							Need:   128,
							Least:  96,
							Most:   96,
						},
						Nodes: 1,
					},
				}})
			completes(0, n1)
			signal.Pause(context.Background(), time.Hour)
			c.evaluate(j.Name, api.EvalComplete)
			completes(1, n2)
		}
		j := resizeJob()
		j.Type = api.JobSysbatch
		p.cube(0, "run", jobFile(t, j))
		begun := time.Now()
		p.cube(0, "task", "dispatch", "resize", "-meta", "size=3", "-payload", writePayload(t, 5))
		p.shows("not enough memory on 1 of 2 nodes", `Job "resize-00000001" is complete`)
		if took := since(begun); took < time.Hour {
			t.Errorf("it ended after %s", took)
		}
	})
}

func writePayload(t *testing.T, size int) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "payload")
	if err := os.WriteFile(path, make([]byte, size), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

// With -id, a request runs only once.
func TestDispatchOnce(t *testing.T) {
	bubble(t, func(t *testing.T, c *fakeCluster, p *terminal) {
		c.registered = runsFor(c, time.Minute, api.PhaseComplete, "")
		p.cube(0, "run", jobFile(t, resizeJob()))
		dispatch := func(code int, flags ...string) {
			t.Helper()
			p.fresh()
			p.cube(code,
				append([]string{"task", "dispatch", "resize", "-meta", "size=3", "-payload", writePayload(t, 5), "-id",
					"one"}, flags...)...)
		}
		dispatch(0, "-detach")
		if got := p.stdout.String(); got != "resize-00000001\n" {
			t.Errorf("it prints %q", got)
		}
		dispatch(0, "-detach")
		p.complains(`Job "resize-00000001" was already started with this ID`)
		dispatch(0)
		p.shows("was already started with this ID", `Job "resize-00000001" is complete`)
		dispatch(0, "-json")
		p.shows(`"Name": "resize-00000001"`, `"Changed": false`)
	})
}

func TestDispatchErrors(t *testing.T) {
	bubble(t, func(t *testing.T, c *fakeCluster, p *terminal) {
		p.cube(0, "run", jobFile(t, resizeJob()))
		for want, args := range map[string][]string{
			`Error dispatching "resize": job "resize" requires a payload`: {"-meta", "size=3"},
			`job "resize" requires these meta keys: size`:                 {"-payload", writePayload(t, 5)},
			`job "resize" does not accept the meta key "color". Accepted keys: size, speed`: {"-payload",
				writePayload(t, 5),
				"-meta", "color=red"},
			`the payload is too large: the limit is 16 KiB`: {"-payload",
				writePayload(t, api.MaxPayload+1)},
			`no such file or directory`:             {"-payload", "/no/such/file"},
			`must be in the form name=value`:        {"-meta", "size"},
			`must be a duration such as 90s or 10m`: {"-timeout", "soon"},
		} {
			p.fresh()
			p.cube(1, append([]string{"task", "dispatch", "resize"}, args...)...)
			p.complains(want)
		}
		if len(c.jobs) != 1 {
			t.Errorf("%d jobs are there", len(c.jobs))
		}
	})
}

// The status of a parameterized job counts all runs and lists the most recent ones. Its logs come from the latest run.
func TestManyChildJobs(t *testing.T) {
	bubble(t, func(t *testing.T, c *fakeCluster, p *terminal) {
		c.registered = runsFor(c, time.Second, api.PhaseComplete, "")
		p.cube(0, "run", jobFile(t, resizeJob()))
		p.cube(1, "task", "logs", "resize")
		p.complains(`has not run yet. To run it now: cube task dispatch resize`)
		p.cube(0, "task", "dispatch", "resize", "-meta", "size=3", "-payload", writePayload(t, 5))
		c.do(func() {
			c.output[c.allocs[0].ID] = &fakeOutput{lines: []fakeLine{{at: time.Now(), text: "resized"}}, ended: true}
		})
		c.launches = func(j *api.Job) *api.LaunchStatus {
			l := &api.LaunchStatus{Counts: map[string]int{api.JobComplete: 30, api.JobRunning: 1, api.JobFailed: 2}}
			for n := range 33 {
				l.Children = append(l.Children, api.JobSummary{Name: fmt.Sprintf("resize-%08x", n+1),
					Type: api.JobBatch, Status: api.JobComplete})
			}
			return l
		}
		p.fresh()
		p.cube(0, "task", "status", "resize")
		p.shows("Payload", "required", "Meta required", "size", "Meta optional", "speed",
			"Runs: 30 complete, 2 failed, 1 running", "resize-00000014",
			"13 older runs not shown. To see up to 100, use -verbose")
		p.fresh()
		p.cube(0, "task", "logs", "resize")
		p.shows("resized")
		p.complains("Showing the latest run, resize-00000001. To see all runs, run 'cube task status resize'")
	})
}
