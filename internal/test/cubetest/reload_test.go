package cubetest

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"cube/api"
	"cube/client/driver"
	"cube/client/security/memfile"
	"cube/internal/test/memnet"
	"cube/internal/test/tier"
)

// reloadTime is the task's min_healthy_time. Four reloads take longer than its healthy_deadline.
const reloadTime = 20 * time.Second

const reloadTask = `
task "web" {
  driver = "fake"
  secret "key" { change_mode = %q }
  update {
    max_parallel     = %d
    min_healthy_time = "20s"
    healthy_deadline = "50s"
  }
  %s
}`

const reloadCheck = `
  count = 4
  check "alive" {
    type     = "exec"
    command  = ["echo"]
    interval = %q
  }`

// reloadCluster runs four instances that use a secret.
type reloadCluster struct {
	*Cluster
	instances []*api.Allocation

	mu      sync.Mutex
	signals map[api.ID]int
	times   []time.Time // when each signal was sent
	hangs   string      // the driver call that hangs for instances that have been signaled exactly once
}

func newReloadCluster(t *testing.T, mode string, parallel int, settings string) *reloadCluster {
	c := &reloadCluster{Cluster: New(t, 1, 4), signals: map[api.ID]int{}}
	for _, n := range c.Clients {
		n.Engine.Hang(c.observe)
	}
	c.NodesReady(4, time.Minute)
	c.set("first")
	c.Submit(fmt.Sprintf(reloadTask, mode, parallel, settings))
	c.instances = c.Runs("web", 4, time.Minute)
	t.Cleanup(c.removeFiles)
	c.deployed(1)
	return c
}

// removeFiles deletes the secret files, which are outside the test's directory.
func (c *reloadCluster) removeFiles() {
	for _, n := range c.Clients {
		n.check(n.Stop())
		for _, owner := range n.Engine.Owners() {
			for _, i := range n.Engine.Instances(owner) {
				n.check(memfile.New(owner.NodeID).Remove(i.Handle.Key.Allocation))
			}
		}
	}
}

func (c *reloadCluster) observe(op string, key driver.Key) <-chan struct{} {
	c.mu.Lock()
	defer c.mu.Unlock()
	if op == "signal" {
		c.signals[key.Allocation]++
		c.times = append(c.times, time.Now())
	}
	if op == c.hangs && c.signals[key.Allocation] == 1 {
		return make(chan struct{})
	}
	return nil
}

func (c *reloadCluster) hang(op string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.hangs = op
}

func (c *reloadCluster) set(value string) {
	_, err := c.Up().SetSecret(c.t.Context(), "key", []byte(value), api.WriteMeta{})
	c.Servers[0].check(err)
}

func (c *reloadCluster) status() *api.JobStatus {
	s, _, err := c.Up().Job(c.t.Context(), "web", api.Query{})
	c.Servers[0].check(err)
	return s
}

// deployed waits until the original instances are healthy at the given version. It returns how long that took and the
// lowest number of healthy instances in the meantime.
func (c *reloadCluster) deployed(version uint64) (took time.Duration, healthy int) {
	c.t.Helper()
	healthy = len(c.instances)
	took = c.Eventually(fmt.Sprint("version ", version), 5*time.Minute, func(context.Context) error {
		time.Sleep(time.Second) // Polling more often would take up most of the test's real time.
		s := c.status()
		healthy = min(healthy, s.Summary.Healthy)
		updated := slices.EqualFunc(s.Allocations, c.instances, func(a, old *api.Allocation) bool {
			return a.ID == old.ID && a.Restarts == 0 && a.JobVersion == version && a.Health == api.HealthHealthy
		})
		if !updated || (s.Deployment != nil && s.Deployment.Status != api.DeploymentSuccessful) {
			return fmt.Errorf("%+v, deployment %+v", s.Summary, s.Deployment)
		}
		return nil
	})
	return took, healthy
}

// signaled checks how many signals were sent to how many instances, and returns their times.
func (c *reloadCluster) signaled(instances, signals int) []time.Time {
	c.t.Helper()
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.signals) != instances || len(c.times) != signals {
		c.t.Fatalf("signals by instance: %v, want %d for %d instances", c.signals, signals, instances)
	}
	return slices.Clone(c.times)
}

func TestReloadIsPaced(t *testing.T) {
	tier.Slow(t)
	for _, tc := range []struct {
		name, mode, settings string
		parallel, waits      int
	}{
		{"rare checks", api.ChangeSignal, fmt.Sprintf(reloadCheck, "5m"), 1, 4},
		{"two at a time", api.ChangeSignal, "count = 4", 2, 2},
		{"noop", api.ChangeNoop, "count = 4", 1, 4},
		{"system job", api.ChangeNoop, `type = "system"`, 1, 3}, // no deployment waits for the last instance
	} {
		t.Run(tc.name, func(t *testing.T) {
			memnet.Bubble(t, func(t *testing.T) {
				c := newReloadCluster(t, tc.mode, tc.parallel, tc.settings)
				// A reload doesn't need a node that accepts new instances.
				_, err := c.Up().SetNodeEligibility(t.Context(), c.instances[0].NodeID, api.EligibilityRequest{},
					api.WriteMeta{})
				c.Servers[0].check(err)
				c.set("second")
				took, healthy := c.deployed(2)
				if waits := int(took.Round(reloadTime) / reloadTime); waits != tc.waits || healthy != 4 {
					t.Errorf("took %s with %d healthy instances, want %d waits with 4", took, healthy, tc.waits)
				}
				if tc.mode == api.ChangeNoop {
					c.signaled(0, 0)
					return
				}
				times := c.signaled(4, 4)
				for i, at := range times[tc.parallel:] {
					if gap := at.Sub(times[i]); gap < reloadTime {
						t.Errorf("the update moved on %s after signal %d", gap, i)
					}
				}
				c.Submit(fmt.Sprintf(reloadTask, tc.mode, 3, tc.settings))
				if took, _ := c.deployed(3); took >= reloadTime {
					t.Errorf("an in-place update that changes no file took %s", took)
				}
			})
		})
	}
}

func TestBrokenReloadIsReverted(t *testing.T) {
	// With the longer interval, the check doesn't fail often enough to make the instance unhealthy.
	for _, interval := range []string{"5s", "5m"} {
		t.Run(interval, func(t *testing.T) {
			memnet.Bubble(t, func(t *testing.T) {
				c := newReloadCluster(t, api.ChangeSignal, 1, fmt.Sprintf(reloadCheck, interval))
				c.hang("exec")
				c.set("broken")
				if _, healthy := c.deployed(3); healthy < 3 {
					t.Errorf("only %d instances stayed healthy", healthy)
				}
				c.signaled(1, 2)
				if v := c.status().Job.SecretVersions()["key"]; v != 1 {
					t.Errorf("the job uses version %d of the secret, want 1", v)
				}
			})
		})
	}
}

// TestReloadWaitsForTheNode keeps a node from delivering the signal until its agent has restarted.
func TestReloadWaitsForTheNode(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		c := newReloadCluster(t, api.ChangeSignal, 1, "count = 4")
		c.hang("signal")
		c.set("second")
		time.Sleep(reloadTime + 2*time.Second)
		c.signaled(1, 1)
		c.hang("")
		n := c.Clients[slices.IndexFunc(c.Clients, func(n *Agent) bool { return n.Name == c.instances[0].NodeName })]
		n.check(n.Stop())
		n.Start()
		c.deployed(2)
		c.signaled(4, 5)
	})
}

func TestPlanShowsReloadAsInPlace(t *testing.T) {
	const settings = `
  count = 4
  template {
    destination = "/secrets/config"
    data        = %q
    change_mode = "signal"
  }`
	memnet.Bubble(t, func(t *testing.T) {
		c := newReloadCluster(t, api.ChangeSignal, 1, fmt.Sprintf(settings, "old"))
		source := fmt.Sprintf(reloadTask, api.ChangeSignal, 1, fmt.Sprintf(settings, "new"))
		f, err := c.Up().PlanJobs(t.Context(), api.Submission{Source: source, FileName: "test.hcl"})
		c.Servers[0].check(err)
		if got := f.Jobs[0].Tasks[0]; got.InPlace != 4 || got.Replace != 0 {
			t.Errorf("got %+v, want 4 in-place updates", got)
		}
		c.Submit(source)
		if took, _ := c.deployed(2); took < 4*reloadTime {
			t.Errorf("the new template was rolled out in only %s", took)
		}
	})
}
