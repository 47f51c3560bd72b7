package cubetest

import (
	"context"
	"fmt"
	"maps"
	"strings"
	"testing"
	"time"

	"cube/api"
	"cube/client/driver"
	"cube/internal/test/memnet"
	"cube/internal/test/tier"
)

// runOnFirst starts a cluster whose first node runs one instance of each task. The map holds their extra settings.
func runOnFirst(t *testing.T, nodes int, tasks map[string]string) *Cluster {
	c := New(t, 1, 1)
	c.NodesReady(1, 30*time.Second)
	_, err := c.Up().SetSecret(t.Context(), "password", []byte("hunter22"), api.WriteMeta{})
	c.Servers[0].check(err)
	for name, settings := range tasks {
		c.Submit(fmt.Sprintf("task %q {\ndriver = \"fake\"\n%s\n}", name, settings))
		c.Runs(name, 1, 10*time.Second)
	}
	for i := 2; i <= nodes; i++ {
		n := c.agent(t.TempDir(), fmt.Sprintf("n%d", i), fmt.Sprintf("10.0.1.%d", i))
		n.enableClient()
		c.Clients = append(c.Clients, n)
		n.Start()
	}
	c.NodesReady(nodes, 30*time.Second)
	time.Sleep(15 * time.Second) // until the instances are healthy
	return c
}

// awaitJobsOn waits until the node's engine runs exactly one instance of each of the jobs.
func (c *Cluster) awaitJobsOn(n *Agent, within time.Duration, jobs ...string) {
	c.t.Helper()
	c.Eventually(fmt.Sprint(jobs, " on ", n.Name), within, func(context.Context) error {
		got, want := map[string]int{}, map[string]int{}
		for _, job := range jobs {
			want[job] = 1
		}
		for _, o := range n.Engine.Owners() {
			for _, in := range n.Engine.Instances(o) {
				if in.Running {
					got[in.Job]++
				}
			}
		}
		if !maps.Equal(got, want) {
			return fmt.Errorf("it runs %v", got)
		}
		return nil
	})
}

func (c *Cluster) wantOutage(nodes, instances int) {
	c.t.Helper()
	s, _, err := c.Up().ClusterStatus(c.t.Context(), api.Query{})
	if err != nil || s.Nodes.Unhealthy != nodes || s.Phases.Unknown != instances {
		c.t.Fatalf("status = %+v, %v; want %d unhealthy nodes and %d unknown instances", s, err, nodes, instances)
	}
}

const writesToVolume = "volume \"data\" {\ndestination = \"/data\"\n}"

func TestDeadEngineFollowsDisconnectRules(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		c := runOnFirst(t, 2, map[string]string{
			"web": "", "db": writesToVolume,
			"spare":   "disconnect {\nlost_after = \"1h\"\n}",
			"patient": "disconnect {\nlost_after = \"1h\"\nreplace = false\n}",
			"brief":   "disconnect {\nlost_after = \"1m\"\nreplace = false\n}",
		})
		sick, other := c.Clients[0], c.Clients[1]
		sick.Engine.Crash()
		time.Sleep(40 * time.Second)
		c.wantOutage(1, 5)
		c.awaitJobsOn(other, 0)
		c.awaitJobsOn(other, 15*time.Second, "web", "spare")
		c.awaitJobsOn(other, 65*time.Second, "web", "spare", "brief")
		sick.Engine.Recover()
		c.awaitJobsOn(sick, 5*time.Second, "db", "patient")
		time.Sleep(time.Minute)
		c.awaitJobsOn(sick, 0, "db", "patient")
		c.awaitJobsOn(other, 0, "web", "spare", "brief")
		c.wantOutage(0, 0)
	})
}

func TestInstanceOutlivesHungEngine(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		c := runOnFirst(t, 2, map[string]string{"web": ""})
		sick, other := c.Clients[0], c.Clients[1]
		sick.Engine.Freeze()
		time.Sleep(2 * time.Minute)
		c.wantOutage(1, 1)
		jobs, _, err := c.Up().ListJobs(t.Context(), api.Query{})
		c.Servers[0].check(err)
		if j := jobs[0]; j.Status != api.JobRunning || j.Answering != 1 {
			t.Errorf("a job that still answers is shown as %+v", j)
		}
		nodes, _, err := c.Up().ListNodes(t.Context(), api.Query{})
		c.Servers[0].check(err)
		if running := nodes[0].Running + nodes[1].Running; running != 1 {
			t.Errorf("the nodes count %d running instances, want 1", running)
		}
		sick.Crash()
		sick.Return()
		time.Sleep(2 * time.Minute)
		c.wantOutage(1, 1)
		c.awaitJobsOn(other, 0)
		for _, o := range sick.Engine.Owners() {
			for _, in := range sick.Engine.Instances(o) {
				sick.Engine.Kill(in.Handle.Key.Allocation, driver.Exit{Code: 1})
			}
		}
		c.awaitJobsOn(other, 5*time.Second, "web")
		sick.Engine.Recover()
		time.Sleep(10 * time.Second)
		c.wantOutage(0, 0)
		c.NodesReady(2, 0)
		c.awaitJobsOn(sick, 0)
	})
}

func TestSilentDatabaseWaitsForItsEngine(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		c := runOnFirst(t, 2, map[string]string{"db": writesToVolume})
		before, sick := c.Runs("db", 1, 0)[0].ID, c.Clients[0]
		sick.Engine.Freeze()
		time.Sleep(30 * time.Second)
		sick.Engine.Kill(sick.Engine.Instances(sick.Engine.Owners()[0])[0].Handle.Key.Allocation, driver.Exit{Code: 1})
		time.Sleep(5 * time.Minute)
		sick.Engine.Recover()
		time.Sleep(time.Minute)
		if after := c.Runs("db", 1, 0)[0].ID; after != before {
			t.Errorf("%v was given up for %v", before, after)
		}
	})
}

func TestBriefOrCommonEngineFaultMovesNothing(t *testing.T) {
	tier.Slow(t)
	memnet.Bubble(t, func(t *testing.T) {
		c := runOnFirst(t, 3, map[string]string{"web": ""})
		for i, outage := range []time.Duration{10 * time.Second, 5 * time.Minute} {
			for _, n := range c.Clients[:i+1] {
				n.Engine.Crash()
			}
			time.Sleep(outage)
			c.Clients[1].Engine.Recover()
			time.Sleep(20 * time.Second)
			c.Clients[0].Engine.Recover()
			c.awaitJobsOn(c.Clients[0], 3*time.Second, "web")
			c.awaitJobsOn(c.Clients[2], 0)
			time.Sleep(time.Second)
		}
	})
}

func TestPowerCutWithoutServers(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		c := runOnFirst(t, 1, map[string]string{
			"web": "", "db": writesToVolume, "report": `type = "batch"`,
			"single": "disconnect {\nlost_after = \"1h\"\n}", "api": `env = { PASSWORD = secret("password") }`,
		})
		n := c.Clients[0]
		c.Servers[0].Crash()
		n.Crash()
		n.Engine.Crash()
		n.Engine.Recover()
		n.Return()
		c.awaitJobsOn(n, 25*time.Second, "web")
		time.Sleep(time.Minute)
		c.awaitJobsOn(n, 0, "web")
		if got := strings.Count(n.Output(), "instance is waiting for a server"); got != 4 {
			t.Errorf("the log names %d waiting instances, want 4", got)
		}
		c.Servers[0].Return()
		c.awaitJobsOn(n, time.Minute, "web", "db", "report", "single", "api")
	})
}

func TestNewInstanceLeavesNodeWithoutFirewallRules(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		c := runOnFirst(t, 2, map[string]string{"old": ""})
		c.Clients[0].Engine.LoseRules()
		c.Submit("task \"web\" {\ndriver = \"fake\"\ncount = 4\n}")
		c.Runs("web", 4, 10*time.Second)
		c.awaitJobsOn(c.Clients[0], 0, "old")
	})
}

func TestDeploymentOutlastsEngineOutage(t *testing.T) {
	tier.Slow(t)
	// With a second node, the instance is lost, and its replacement waits for the volume.
	for nodes := 1; nodes <= 2; nodes++ {
		memnet.Bubble(t, func(t *testing.T) {
			c := runOnFirst(t, nodes, map[string]string{"db": writesToVolume})
			c.Submit("task \"db\" {\ndriver = \"fake\"\nenv = { V = \"2\" }\n" + writesToVolume + "\n}")
			time.Sleep(time.Second)
			c.Clients[0].Engine.Crash()
			for _, want := range []api.DeploymentStatus{api.DeploymentRunning, api.DeploymentSuccessful} {
				time.Sleep(api.DefaultProgressDeadline + time.Minute)
				all, _, err := c.Up().ListDeployments(t.Context(), api.Query{})
				c.Servers[0].check(err)
				if d := all[0]; d.Version != 2 || d.Status != want {
					t.Fatalf("with %d nodes, the deployment is %+v; want version 2 %s", nodes, d, want)
				}
				c.Clients[0].Engine.Recover()
			}
		})
	}
}

func TestUnplacedJobOutlastsEngineOutage(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		c := runOnFirst(t, 1, nil)
		c.Clients[0].Engine.Crash()
		time.Sleep(20 * time.Second)
		c.Submit(fakeTask("web"))
		c.Submit(fakeTask("shop", `release { args = ["migrate"] }`))
		c.Submit(fakeTask("huge", `resources { memory = 10000000 }`))
		expect := func(web api.DeploymentStatus) {
			t.Helper()
			for job, want := range map[string]api.DeploymentStatus{
				"web": web, "shop": api.DeploymentRunning, "huge": api.DeploymentFailed,
			} {
				if d, _, err := c.Up().Deployment(t.Context(), job, api.Query{}); err != nil || d.Status != want {
					t.Fatalf("the deployment of %s is %+v, %v; want %s", job, d, err, want)
				}
			}
		}
		time.Sleep(api.DefaultProgressDeadline + time.Minute)
		expect(api.DeploymentRunning)
		c.Clients[0].Engine.Recover()
		time.Sleep(time.Minute)
		expect(api.DeploymentSuccessful)
	})
}
