package cubetest

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"cube/api"
	"cube/client/driver"
	"cube/internal/test/memnet"
	"cube/internal/test/tier"
)

func (a *Agent) killInstances() {
	for _, in := range a.running() {
		a.Engine.Kill(in.Handle.Key.Allocation, driver.Exit{Code: 1})
	}
}

func (c *Cluster) hasNoProblem(part string) {
	c.t.Helper()
	c.Eventually("no problem says "+part, 2*time.Minute, func(context.Context) error {
		lines := c.problemsOf(c.Leader().API())
		if slices.ContainsFunc(lines, func(line string) bool { return strings.Contains(line, part) }) {
			return fmt.Errorf("got:\n%s", strings.Join(lines, "\n"))
		}
		return nil
	})
}

func TestFullDisk(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		c := runOnFirst(t, 2, map[string]string{"web": "", "db": writesToVolume})
		full, other := c.Clients[0], c.Clients[1]
		full.Disk.Fill(93)
		c.hasProblem(c.Leader(), "warning node "+full.Name, "93% full")
		full.Disk.Fill(100)
		c.hasProblem(c.Leader(), "error node "+full.Name, "Disk is full")

		c.Submit(fakeTask("new"))
		time.Sleep(5 * time.Minute)
		c.awaitJobsOn(full, time.Second, "web", "db")
		c.awaitJobsOn(other, time.Second, "new")

		full.killInstances()
		c.awaitJobsOn(other, 30*time.Second, "new", "web")
		full.Disk.Fill(50)
		c.awaitJobsOn(full, 30*time.Second, "db")
		c.hasNoProblem("Disk")
	})
}

func TestProgramThatDiesOfAFullDisk(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		c := runOnFirst(t, 2, map[string]string{"web": `disconnect { lost_after = "1h" }`, "db": writesToVolume})
		full, other := c.Clients[0], c.Clients[1]
		full.Disk.StartNeeds.Store(-5)
		full.Disk.Fill(100)
		c.hasProblem(c.Leader(), "Disk is full")
		full.killInstances()
		c.awaitJobsOn(full, 30*time.Second, "web", "db") // One crash proves nothing.
		for range 300 {
			full.killInstances()
			time.Sleep(time.Second)
		}
		c.awaitJobsOn(other, time.Second, "web")
		full.Disk.Fill(50)
		c.awaitJobsOn(full, 20*time.Second, "db")
	})
}

func TestImageThatDoesNotFit(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		c := runOnFirst(t, 2, nil)
		for _, n := range c.Clients {
			n.Disk.StartNeeds.Store(10)
		}
		c.Clients[0].Disk.Fill(95)
		c.hasProblem(c.Leader(), "95% full")
		c.Submit(fakeTask("web", "count = 2"))
		c.runsOn(c.Clients[1], 2)

		c.Clients[1].Disk.Fill(94)
		c.hasProblem(c.Leader(), "94% full")
		c.Submit(fakeTask("nowhere"))
		time.Sleep(4 * time.Minute)
		c.hasProblem(c.Leader(), "job nowhere", "no space left")
		all, _, err := c.Up().JobAllocations(t.Context(), "nowhere", api.Query{})
		if err != nil || len(all) != 3 {
			t.Errorf("got %d instances, want one try on each node, and one that stays: %v", len(all), err)
		}
	})
}

// nodesOf returns the number of a job's running instances on each client that has any.
func (c *Cluster) nodesOf(job string) map[*Agent]int {
	found := map[*Agent]int{}
	for _, n := range c.Clients {
		for _, in := range n.running() {
			if in.Job == job {
				found[n]++
			}
		}
	}
	return found
}

// checkApart makes sure that a service uses two nodes, or else that Cube says so, and that its advice works. Every
// client must have room.
func (c *Cluster) checkApart(job string, count int) {
	c.t.Helper()
	if count < 2 || len(c.nodesOf(job)) > 1 {
		return
	}
	c.hasProblem(c.Leader(), "warning job "+job, "All instances share a node",
		fmt.Sprintf("cube task restart -instance %d %s/%[2]s", count-1, job))
	_, err := c.Up().RestartJob(c.t.Context(), job,
		api.RestartRequest{Task: job, Instances: []int{count - 1}}, api.WriteMeta{})
	c.Servers[0].check(err)
	c.Eventually(job+" runs on two nodes", 2*time.Minute, func(context.Context) error {
		if nodes := c.nodesOf(job); len(nodes) < 2 {
			return fmt.Errorf("it runs on %d", len(nodes))
		}
		return nil
	})
}

func TestInstancesStayApart(t *testing.T) {
	tier.Slow(t)
	for _, algorithm := range api.Algorithms() {
		t.Run(algorithm, func(t *testing.T) {
			memnet.Bubble(t, func(t *testing.T) {
				c := runOnFirst(t, 3, map[string]string{"other": ""})
				// The affinity outweighs every algorithm.
				web := func(version int) string {
					return fakeTask("web", "count = 2", fmt.Sprintf("scheduler = %q\nenv = { V = \"%d\" }", algorithm, version),
						fmt.Sprintf("affinity {\n attribute = \"node.name\"\n value = %q\n weight = 100\n}", c.Clients[0].Name))
				}
				settles := func(after string, nodes int) {
					t.Helper()
					time.Sleep(2 * time.Minute)
					c.Runs("web", 2, time.Second)
					if got := len(c.nodesOf("web")); got != nodes {
						t.Fatalf("after %s, web runs on %d nodes, want %d", after, got, nodes)
					}
				}
				drain := func(n *Agent) {
					_, err := c.Up().DrainNode(t.Context(), n.Name, api.DrainRequest{}, api.WriteMeta{})
					n.check(err)
				}
				c.Submit(web(1))
				settles("the start", 2)
				c.Submit(web(2))
				settles("an update", 2)
				second, third := c.Clients[1], c.Clients[2]
				if c.nodesOf("web")[second] == 0 {
					second, third = third, second
				}
				drain(second)
				settles("a drain", 2)
				drain(third)
				settles("draining all but one node", 1)
				c.hasNoProblem("share a node")

				_, err := c.Up().SetNodeEligibility(t.Context(), third.Name, api.EligibilityRequest{Eligible: true},
					api.WriteMeta{})
				third.check(err)
				c.checkApart("web", 2)
				settles("following the advice", 2)
				c.hasNoProblem("share a node")
			})
		})
	}
}
