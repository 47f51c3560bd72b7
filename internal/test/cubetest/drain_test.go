package cubetest

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"cube/api"
	"cube/internal/test/memnet"
	"cube/internal/test/tier"
)

const drained = `
task "web" {
  driver = "fake"
  count  = 6
  %s
  migrate {
    max_parallel = 2
    order        = "%s"
  }
  update {
    min_healthy_time = "2s"
  }
}
`

// TestDrainWithLeaderChange kills the leader during a drain. The next leader must continue it, keep enough instances
// healthy, and record why each instance was stopped.
func TestDrainWithLeaderChange(t *testing.T) {
	tier.Slow(t)
	for order, out := range map[string]int{api.OrderStartFirst: 0, api.OrderStopFirst: 2} {
		t.Run(order, func(t *testing.T) {
			memnet.Bubble(t, func(t *testing.T) {
				c := New(t, 3, 2)
				c.NodesReady(2, 30*time.Second)
				c.eligible(c.Clients[1], false)
				c.Submit(fmt.Sprintf(drained, "", order))
				before := c.Runs("web", 6, 10*time.Second)
				c.healthy("web", 6, time.Minute)
				c.eligible(c.Clients[1], true)

				node := c.Clients[0].Name
				leader := c.Leader()
				reason := "node " + node + " drained by root@" + leader.Name + ": kernel update"
				if _, err := leader.API().DrainNode(context.Background(), node,
					api.DrainRequest{Message: "kernel update"}, api.WriteMeta{}); err != nil {
					t.Fatal(err)
				}
				crashed, moved := false, 0
				c.Eventually("the drain is complete", 5*time.Minute, func(ctx context.Context) error {
					if n := c.countHealthy(ctx, "web"); n >= 0 && n < 6-out {
						t.Errorf("%d instances are healthy, want at least %d", n, 6-out)
					}
					status, _, err := c.Up().NodeDrain(ctx, node, api.Query{})
					if err != nil {
						return err
					}
					if status.Moved() < moved {
						t.Errorf("moved instance count dropped from %d to %d", moved, status.Moved())
					}
					moved = status.Moved()
					if moved >= 2 && !crashed {
						crashed = true
						c.Leader().Crash()
					}
					if status.Drain.Active() {
						return fmt.Errorf("%q", status.Lines())
					}
					return nil
				})
				if !crashed {
					t.Error("the drain was complete before the leader was killed")
				}
				for _, a := range c.Runs("web", 6, 10*time.Second) {
					if a.NodeName == node {
						t.Errorf("%s still runs on %s", a.Name, node)
					}
				}
				for _, old := range before {
					a, _, err := c.Leader().API().Allocation(context.Background(), old.ID, api.Query{})
					if err != nil || a.DesiredReason != reason || a.ReplacedBy == "" {
						t.Errorf("%s was stopped because of %q and replaced by %q (%v)", old.Name,
							a.DesiredReason, a.ReplacedBy, err)
					}
				}
			})
		})
	}
}

// TestDrainDeadline drains a node whose instances cannot move. The status must say so, and the instances must be
// stopped at the deadline, even though the leader was killed in the meantime.
func TestDrainDeadline(t *testing.T) {
	tier.Slow(t)
	memnet.Bubble(t, func(t *testing.T) {
		c := New(t, 3, 2)
		c.NodesReady(2, 30*time.Second)
		node := c.Clients[0].Name
		c.Submit(fmt.Sprintf(drained,
			fmt.Sprintf("constraint {\n attribute = \"node.name\"\n value = %q\n }", node), api.OrderStartFirst))
		c.Runs("web", 6, 10*time.Second)
		c.healthy("web", 6, time.Minute)
		began := time.Now()
		if _, err := c.Leader().API().DrainNode(context.Background(), node, api.DrainRequest{Deadline: 3 * time.Minute},
			api.WriteMeta{}); err != nil {
			t.Fatal(err)
		}
		c.Eventually("the status says that the instances cannot move", 10*time.Second, func(ctx context.Context) error {
			status, _, err := c.Up().NodeDrain(ctx, node, api.Query{})
			if err != nil || len(status.Left) != 6 || !status.Left[0].Stuck ||
				!strings.Contains(status.Left[0].Waits, "no other node can run it") {
				return fmt.Errorf("%+v, %v", status, err)
			}
			return nil
		})
		time.Sleep(time.Minute)
		c.Leader().Crash()
		time.Sleep(90 * time.Second)
		c.Runs("web", 6, 10*time.Second)
		c.Eventually("the node has no instances", 5*time.Minute, func(ctx context.Context) error {
			if n := c.Clients[0].Instances(); n > 0 {
				return fmt.Errorf("%d instances left", n)
			}
			return nil
		})
		if took := time.Since(began); took < 3*time.Minute || took > 3*time.Minute+15*time.Second {
			t.Errorf("the drain ended after %s", took)
		}
		c.Eventually("the drain is complete", 10*time.Second, func(ctx context.Context) error {
			n, _, err := c.Up().Node(ctx, node, api.Query{})
			if err != nil || n.Drain == nil || n.Drain.Stage != api.DrainComplete || !n.Ineligible {
				return fmt.Errorf("%+v, %v", n, err)
			}
			return nil
		})
	})
}

func (c *Cluster) eligible(a *Agent, yes bool) {
	c.t.Helper()
	if _, err := c.Leader().API().SetNodeEligibility(context.Background(), a.Name,
		api.EligibilityRequest{Eligible: yes}, api.WriteMeta{}); err != nil {
		c.t.Fatal(err)
	}
}

// countHealthy returns how many slots have a healthy instance that should keep running, or -1 if the job cannot be
// read.
func (c *Cluster) countHealthy(ctx context.Context, job string) int {
	allocs, _, err := c.Up().JobAllocations(ctx, job, api.Query{})
	if err != nil {
		return -1
	}
	slots := map[int]bool{}
	for _, a := range allocs {
		if a.Phase == api.PhaseRunning && a.Health == api.HealthHealthy && a.Desired == api.DesiredRun {
			slots[a.Slot] = true
		}
	}
	return len(slots)
}

func (c *Cluster) healthy(job string, want int, within time.Duration) {
	c.t.Helper()
	c.Eventually(fmt.Sprintf("%d healthy instances of %s", want, job), within, func(ctx context.Context) error {
		if n := c.countHealthy(ctx, job); n != want {
			return fmt.Errorf("%d are", n)
		}
		return nil
	})
}
