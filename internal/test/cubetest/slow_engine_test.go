package cubetest

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"cube/api"
	"cube/client/driver"
	"cube/internal/test/memnet"
)

func (c *Cluster) wantDeploymentAfter(wait time.Duration, job string, want api.DeploymentStatus) {
	c.t.Helper()
	time.Sleep(wait)
	if d, _, err := c.Up().Deployment(c.t.Context(), job, api.Query{}); err != nil || d.Status != want {
		c.t.Fatalf("the deployment of %s is %+v, %v; want %s", job, d, err, want)
	}
}

const shortDeadlines = "update {\norder = \"stop-first\"\nhealthy_deadline = \"1m\"\nprogress_deadline = \"1m\"\n}"

func TestDeploymentOutlastsSlowStop(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		c := runOnFirst(t, 1, map[string]string{"worker": "kill_timeout = \"3m\"\nconfig { ignore_signal = true }"})
		c.Submit(fakeTask("worker", shortDeadlines))
		c.wantDeploymentAfter(2*time.Minute, "worker", api.DeploymentRunning)
		all, _, err := c.Up().ListAllocations(t.Context(), api.Query{})
		if err != nil || len(all) != 1 || !strings.Contains(all[0].Note(), "waiting for the program to exit") {
			t.Errorf("instances: %+v, %v", all, err)
		}
		c.wantDeploymentAfter(90*time.Second, "worker", api.DeploymentSuccessful)
	})
}

func TestDeploymentOutlastsQueueOfStarts(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		c := runOnFirst(t, 1, nil)
		c.Clients[0].Engine.SlowStarts(40 * time.Second)
		const tiny = "resources {\ncpu = 0.01\nmemory = 16\n}"
		c.Submit(fakeTask("first", "count = 10", tiny, shortDeadlines))
		time.Sleep(time.Second)
		c.Submit(fakeTask("last", tiny, shortDeadlines))
		c.Submit(fakeTask("shop", tiny, shortDeadlines, `release { args = ["migrate"] }`))
		c.wantDeploymentAfter(4*time.Minute, "first", api.DeploymentSuccessful)
		c.wantDeploymentAfter(0, "last", api.DeploymentSuccessful)
		c.wantDeploymentAfter(0, "shop", api.DeploymentRunning) // Its step runs until it is stopped.
	})
}

func TestStuckStartGoesElsewhere(t *testing.T) {
	for _, order := range []string{"stop-first", "start-first"} {
		memnet.Bubble(t, func(t *testing.T) {
			const prefersFirst = "affinity {\nattribute = \"node.name\"\nvalue = \"n1\"\n}"
			c := runOnFirst(t, 2, map[string]string{"web": prefersFirst})
			c.Clients[0].Engine.SlowStarts(24 * time.Hour)
			c.Submit(fakeTask("web", prefersFirst, `env = { V = "2" }`, fmt.Sprintf("update { order = %q }", order)))
			c.wantDeploymentAfter(2*time.Minute, "web", api.DeploymentRunning)
			c.wantDeploymentAfter(90*time.Second, "web", api.DeploymentSuccessful)
			c.awaitJobsOn(c.Clients[1], 0, "web")
		})
	}
}

func TestStuckStartOnTheOnlyNodeFailsDeployment(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		c := runOnFirst(t, 1, nil)
		c.Clients[0].Engine.SlowStarts(24 * time.Hour)
		c.Submit(fakeTask("web"))
		c.wantDeploymentAfter(api.DefaultProgressDeadline, "web", api.DeploymentFailed)
	})
}

func TestRestartLeavesNodeWithoutFirewallRules(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		c := runOnFirst(t, 2, map[string]string{"web": "", "db": writesToVolume})
		sick := c.Clients[0]
		sick.Engine.LoseRules()
		for _, o := range sick.Engine.Owners() {
			for _, in := range sick.Engine.Instances(o) {
				sick.Engine.Kill(in.Handle.Key.Allocation, driver.Exit{Code: 1})
			}
		}
		c.awaitJobsOn(c.Clients[1], 15*time.Second, "web")
		sick.Engine.Recover()
		c.awaitJobsOn(sick, 10*time.Second, "db")
	})
}
