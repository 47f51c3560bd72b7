package command

import (
	"testing"
	"time"

	"cube/agent/server/readiness"
	"cube/api"
)

// There is no point in waiting for healthy_deadline if the program is up and listens on another port.
func TestRunGivesUpOnProgramThatListensElsewhere(t *testing.T) {
	const message = "check http: listens on 127.0.0.1:3000, but the port block says 8080"
	bubble(t, func(t *testing.T, c *fakeCluster, p *terminal) {
		node := c.addNode("n1", nil)
		c.registered = func(c *fakeCluster, job *api.Job) {
			id := c.place(job, "web", 0, node, nil)
			c.evaluate("web", api.EvalComplete)
			c.phase(id, api.PhaseRunning, "")
			c.set(id, func(a *api.Allocation) {
				a.Health = api.HealthUnhealthy
				a.Message = message
				a.ListensElsewhere = true
			})
		}
		begun := time.Now()
		p.cube(2, "run", jobFile(t, webJob(1, api.DefaultCheck("http"))))
		if took := since(begun); took < readiness.ElsewhereTimeout ||
			took > readiness.ElsewhereTimeout+readiness.ProgressTimeout {
			t.Errorf("it took %s, want about %s", took, readiness.ElsewhereTimeout)
		}
		p.shows(message)
	})
}
