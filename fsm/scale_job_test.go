package fsm

import (
	"testing"

	"cube/api"
	"cube/api/wording"
)

func TestScalingKeepsVersion(t *testing.T) {
	c := newCluster(t)
	c.nodes("n1")
	c.register(testJob("web", api.JobService, 2))
	c.run("web", 2, "n1")
	before := c.m.Snapshot()
	r := c.ok(&ScaleJob{Name: "web", Count: 4}).Registered[0]
	s := c.m.Snapshot()
	equal(t, "result", r, RegisteredJob{Name: "web", Version: 1, Changed: true, Evaluation: s.Open("web").ID})
	equal(t, "versions", len(s.Versions("web")), 1)
	equal(t, "count", s.Job("web").Tasks[0].Count, 4)
	equal(t, "queued", s.Summary("web").Counts.Queued, 2)
	equal(t, "scaled", wording.Reason(s.Job("web").Scaled.What), "web from 2 to 4")
	equal(t, "what was read before", before.Job("web").Tasks[0].Count, 2)
	if s.Job("web").ModifyIndex <= before.Job("web").ModifyIndex {
		t.Fatal("scaling does not raise the modify index")
	}
	equal(t, "to the same", c.ok(&ScaleJob{Name: "web", Task: "web", Count: 4}).Registered[0].Changed, false)
	equal(t, "a file that says the old count", c.register(testJob("web", api.JobService, 2)).Version, 2)
	equal(t, "a version begins unscaled", c.m.Snapshot().Job("web").Scaled == nil, true)

	c.refusedSaying(api.CodeInvalid, "count must be between 0 and 100000, got -1", &ScaleJob{Name: "web", Count: -1})
	c.refusedSaying(api.CodeNotFound, `job "web" has no task "db". Available: web`,
		&ScaleJob{Name: "web", Task: "db", Count: 1})
	c.refusedSaying(api.CodeNotFound, `job "nobody" not found`, &ScaleJob{Name: "nobody", Count: 1})
	two := testJob("two", api.JobService, 1)
	two.Tasks = append(two.Tasks, api.DefaultTask("side"))
	c.register(two)
	c.refusedSaying(api.CodeInvalid, `job "two" has 2 tasks: specify a task, such as two/two`,
		&ScaleJob{Name: "two", Count: 1})
	c.ok(&StopJob{Name: "web"})
	c.refusedSaying(api.CodeConflict, `job "web" is stopped`, &ScaleJob{Name: "web", Count: 1})
}
