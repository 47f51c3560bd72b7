package cubetest

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"cube/api"
	"cube/internal/test/memnet"
)

func jobOfTasks(tasks ...string) string {
	return "job \"shop\" {\n" + strings.Join(tasks, "\n") + "\n}\n"
}

// withOneNode returns a cluster whose only node has the given memory, in MiB.
func withOneNode(t *testing.T, memory int64) *Cluster {
	c := New(t, 1, 1)
	n := c.Clients[0]
	c.NodesReady(1, time.Minute)
	nodes, _, err := c.Up().ListNodes(t.Context(), api.Query{})
	n.check(err)
	n.check(n.Stop())
	n.cfg.Client.Reserved.Memory += nodes[0].Resources.Memory - memory
	n.Start()
	c.NodesReady(1, time.Minute)
	return c
}

// TestForecastOfARun has the cases that TestCarelessDeployments doesn't generate.
func TestForecastOfARun(t *testing.T) {
	const (
		edit    = `env = { V = "2" }`
		route   = "port \"http\" { at = 80 }\nroute \"shop.test\" { tls = \"off\" }"
		sql     = `port "sql" { at = 5432 }`
		data    = `volume "data" { destination = "/data" }`
		needsDB = `depends_on "db" {}`
		step    = "release { args = [\"migrate\"] }\nconfig { run_for = \"1h\" }"
	)
	memory := func(mib int) string { return fmt.Sprintf("resources { memory = %d }", mib) }
	tests := []struct{ name, before, after, want string }{
		{"a rolling update", fakeTask("web", route), fakeTask("web", route, edit), ""},
		{"a worker that stops first", fakeTask("worker", data), fakeTask("worker", data, edit), ""},
		{"a renamed site", jobOfTasks(fakeTask("web", route)), jobOfTasks(fakeTask("app", route)), ""},
		{"a database in a job of its own", fakeTask("db", sql, data), fakeTask("db", sql, data, edit),
			"Expect downtime: requests that need db fail during the restart"},
		{"no room for both", fakeTask("web", route, memory(600)), fakeTask("web", route, memory(601)),
			"Expect downtime: shop.test is down while web restarts"},
		{"a route that moves to a new task", jobOfTasks(fakeTask("web", route)),
			jobOfTasks(fakeTask("web", sql), fakeTask("proxy", route)),
			"Expect downtime: shop.test is down until a new instance of proxy is ready"},
		{"a removed route", fakeTask("web", route), fakeTask("web"), "Expect downtime: shop.test goes offline"},
		{"a removed task", jobOfTasks(fakeTask("web", route), fakeTask("db", sql)),
			jobOfTasks(fakeTask("web", route, edit)),
			"Expect downtime: requests that still need db fail once it has stopped"},
		{"a volume that moves to a dependency", jobOfTasks(fakeTask("web", data)),
			jobOfTasks(fakeTask("web", needsDB), fakeTask("db", data)),
			"the new db can't start beside the old web (volume data_shop is in use"},
		{"a dependency that needs the room", jobOfTasks(fakeTask("web", memory(700))),
			jobOfTasks(fakeTask("web", memory(100), needsDB), fakeTask("db", memory(700))),
			"the new db can't start beside the old web"},
		{"a step that needs the room", fakeTask("web", memory(480), "count = 2"),
			fakeTask("web", memory(480), "count = 1", step), "the release step of web can't start beside the old web"},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			memnet.Bubble(t, func(t *testing.T) {
				c := withOneNode(t, 1000)
				c.Submit(test.before)
				time.Sleep(time.Minute)
				sub := api.Submission{Source: test.after}
				var planned, said string
				if f, err := c.Up().PlanJobs(t.Context(), sub); err != nil {
					planned = err.Error()
				} else {
					planned = f.Downtime
				}
				if r, err := c.Up().RegisterJobs(t.Context(), sub, api.WriteMeta{}); err != nil {
					said = err.Error()
				} else {
					said = r.Downtime
				}
				if planned != said || !strings.Contains(said, test.want) || (test.want == "" && said != "") {
					t.Errorf("the plan says %q and the run %q, want %q", planned, said, test.want)
				}
			})
		})
	}
}

func TestRunMayWaitForBatchWork(t *testing.T) {
	web := func(count int, more ...string) string {
		return fakeTask("web", append(more, fmt.Sprint("count = ", count), "resources { memory = 250 }")...)
	}
	for memory, refused := range map[int]bool{400: false, 16: true} {
		memnet.Bubble(t, func(t *testing.T) {
			c := withOneNode(t, int64(600+memory))
			c.Submit(web(2))
			c.Submit(fakeTask("report", `type = "batch"`, fmt.Sprintf("resources { memory = %d }", memory),
				`config { run_for = "1h" }`))
			time.Sleep(time.Minute)
			sub := api.Submission{Source: web(1, `release { args = ["migrate"] }`, `config { run_for = "1h" }`)}
			_, err := c.Up().RegisterJobs(t.Context(), sub, api.WriteMeta{})
			if refused != (err != nil) || (refused && !strings.Contains(err.Error(), "'cube scale web 1'")) {
				t.Errorf("beside %d MiB of batch work: %v", memory, err)
			}
		})
	}
}

func TestVolumesThatATaskSharesAreCreatedOnOneNode(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		c := New(t, 1, 3)
		c.NodesReady(3, time.Minute)
		shared := func(name string) string {
			return fmt.Sprintf("volume %q {\ndestination = \"/%[1]s\"\naccess = \"multi-writer\"\n}", name)
		}
		c.Submit(jobOfTasks(fakeTask("a", shared("one")), fakeTask("b", shared("two")),
			fakeTask("both", shared("one"), shared("two"))))
		c.Runs("shop", 3, time.Minute)
	})
}
