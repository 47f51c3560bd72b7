package cubetest

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"cube/api"
	"cube/api/wording"
	"cube/internal/test/memnet"
	"cube/internal/test/tier"
)

func shopTask(name string, lines ...string) string {
	return fmt.Sprintf("task \"shop:%s\" {\ndriver = \"fake\"\n%s\n}\n", name, strings.Join(lines, "\n"))
}

// limitShop sets the quota of namespace shop to the memory of n instances of the default size.
func (c *Cluster) limitShop(n int64) {
	c.t.Helper()
	n *= api.DefaultTask("").Resources.Memory
	if _, err := c.Leader().API().SetQuota(c.t.Context(), "shop", api.Quota{Memory: &n}, api.WriteMeta{}); err != nil {
		c.t.Fatal(err)
	}
}

// blockedBy waits until the job's evaluation is blocked with an explanation that contains want.
func (c *Cluster) blockedBy(job, want string) {
	c.t.Helper()
	c.Eventually(job+" is blocked", 5*time.Minute, func(ctx context.Context) error {
		status, _, err := c.Up().Job(ctx, job, api.Query{})
		if err != nil {
			return err
		}
		var lines []string
		for _, e := range status.Evaluation.Explanations {
			lines = append(lines, wording.Explanation(&e, time.Time{})...)
		}
		if status.Evaluation.Status != api.EvalBlocked || !strings.Contains(strings.Join(lines, "\n"), want) {
			return fmt.Errorf("%s: %q, want %q", status.Evaluation.Status, lines, want)
		}
		return nil
	})
}

// runsLike waits until the given number of the job's healthy instances match.
func (c *Cluster) runsLike(job string, want int, match func(*api.Allocation) bool) {
	c.t.Helper()
	c.Eventually("the instances of "+job+" are replaced", 5*time.Minute, func(ctx context.Context) error {
		all, _, err := c.Up().JobAllocations(ctx, job, api.Query{})
		all = slices.DeleteFunc(all, func(a *api.Allocation) bool { return a.Health != api.HealthHealthy || !match(a) })
		if err == nil && len(all) != want {
			err = fmt.Errorf("%d of %d match", len(all), want)
		}
		return err
	})
}

// withFullQuota runs a test in which two instances of shop:web on the first node use up the quota.
func withFullQuota(t *testing.T, settings string, test func(*testing.T, *Cluster)) {
	memnet.Bubble(t, func(t *testing.T) {
		c := New(t, 3, 2)
		c.NodesReady(2, time.Minute)
		c.limitShop(2)
		c.eligible(c.Clients[1], false)
		c.Submit(shopTask("web", "count = 2", settings))
		c.healthy("shop:web", 2, time.Minute)
		c.eligible(c.Clients[1], true)
		test(t, c)
	})
}

func TestQuotaBlocksAndWakesJobs(t *testing.T) {
	tier.Slow(t)
	for _, settings := range []string{"count = 2", `type = "system"`} {
		withFullQuota(t, "", func(t *testing.T, c *Cluster) {
			client, source := c.Leader().API(), shopTask("more", settings)
			plan, err := client.PlanJobs(t.Context(), api.Submission{Source: source})
			if err != nil || plan.Jobs[0].Tasks[0].Place != 0 || !plan.Jobs[0].Tasks[0].Explanation.OverQuota() {
				t.Errorf("plan: %+v, %v", plan, err)
			}
			c.Submit(source + `task "other" { driver = "fake" }`)
			c.Runs("other", 1, time.Minute)
			c.blockedBy("shop:more", "2 of 2 instances not placed: not enough quota in namespace shop")
			d, err := client.ExplainJob(t.Context(), "shop:more")
			if err != nil || d.Tasks[0].Nodes[0].Remedy != "if namespace shop had enough quota" {
				t.Errorf("explain: %+v, %v", d, err)
			}
			c.limitShop(3)
			c.blockedBy("shop:more", "1 of 2 instances not placed")
			c.Submit(shopTask("web"))
			c.Runs("shop:more", 2, time.Minute)
		})
	}
}

func updated(a *api.Allocation) bool { return a.JobVersion == 2 }

func TestUpdateKeepsItsQuota(t *testing.T) {
	withFullQuota(t, "", func(t *testing.T, c *Cluster) {
		c.Submit(shopTask("waiting"))
		c.blockedBy("shop:waiting", "not enough quota")
		source := shopTask("web", "count = 2", `args = ["2"]`)
		plan, err := c.Leader().API().PlanJobs(t.Context(), api.Submission{Source: source})
		if err != nil || plan.Jobs[0].Tasks[0].Stuck || !strings.Contains(plan.Jobs[0].Tasks[0].Gap.Reason, "quota") {
			t.Errorf("plan: %+v, %v", plan, err)
		}
		c.Submit(source)
		c.runsLike("shop:web", 2, updated)
	})
}

func TestUpdateWaitsForQuota(t *testing.T) {
	tier.Slow(t)
	for change, want := range map[string]string{
		"update { canary = 1 }":            "canary needs quota for both",
		`update { order = "start-first" }`: `"start-first" needs quota for both`,
		"resources { memory = 300 }":       "keeps running: its replacement would not fit; stop other instances",
	} {
		withFullQuota(t, "", func(t *testing.T, c *Cluster) {
			c.Submit(shopTask("web", "count = 2", `args = ["2"]`, change))
			c.blockedBy("shop:web", want)
			c.healthy("shop:web", 2, time.Minute)
			c.limitShop(10)
			c.runsLike("shop:web", 1, func(a *api.Allocation) bool { return updated(a) && a.Slot == 0 })
		})
	}
}

func TestDrainAtFullQuota(t *testing.T) {
	tier.Slow(t)
	for _, order := range []string{api.OrderStartFirst, api.OrderStopFirst} {
		withFullQuota(t, fmt.Sprintf("migrate { order = %q }", order), func(t *testing.T, c *Cluster) {
			c.limitShop(1)
			_, err := c.Leader().API().DrainNode(t.Context(), c.Clients[0].Name, api.DrainRequest{}, api.WriteMeta{})
			if err != nil {
				t.Fatal(err)
			}
			if order == api.OrderStopFirst {
				c.blockedBy("shop:web", "namespace shop is over its quota")
				c.limitShop(2)
			}
			c.runsLike("shop:web", 2, func(a *api.Allocation) bool { return a.NodeName == c.Clients[1].Name })
		})
	}
}

func TestFailoverAtFullQuota(t *testing.T) {
	tier.Slow(t)
	for _, settings := range []string{"", `disconnect { lost_after = "1h" }`} {
		withFullQuota(t, settings, func(t *testing.T, c *Cluster) {
			c.Clients[0].Crash()
			c.runsLike("shop:web", 2, func(a *api.Allocation) bool { return a.NodeName == c.Clients[1].Name })
		})
	}
}
