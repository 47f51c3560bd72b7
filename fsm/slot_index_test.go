package fsm

import (
	"strings"
	"testing"

	"cube/api"
	"cube/api/wording"
	"cube/internal/model"
)

func TestReplacementTakesSlot(t *testing.T) {
	c := newCluster(t)
	c.nodes("n1", "n2")
	c.register(testJob("web", api.JobService, 1))
	old := c.run("web", 1, "n1")[0]
	changed := testJob("web", api.JobService, 1)
	changed.Tasks[0].Image = "newer"
	c.register(changed)

	try := func(replaces api.ID, stop bool) Result {
		p := c.plan("web", api.EvalComplete)
		c.put(p, 0, "n2").Replaces = replaces
		if stop {
			p.Jobs[0].Stops = []model.Stop{{Allocation: old, Reason: "a newer version"}}
		}
		return c.ok(&CommitPlan{Plan: p})
	}
	equal(t, "unnamed", try(0, true).Accepted, 0)
	equal(t, "its stop falls only with the placement that names it", c.desired(old), api.DesiredStop)
	c = newClusterWithOneOld(t, &old)
	equal(t, "without its stop", try(old, false).Accepted, 0)
	equal(t, "named", try(old, true).Accepted, 1)
	equal(t, "desired", c.desired(old), api.DesiredStop)
	equal(t, "both live", len(c.live("web")), 2)
	equal(t, "placed a third allocation", try(old, true).Accepted, 0)

	s := c.m.Snapshot()
	a, _ := s.Allocation(old)
	b, _ := s.Allocation(c.live("web")[1])
	equal(t, "replaced by", a.ReplacedBy, b.ID)
	equal(t, "replaces", b.Replaces, a.ID)
	_, why := s.AllocationReasons(old)
	equal(t, "reason", why, "a newer version")
	held, live, _ := s.NodeHeld("n1")
	equal(t, "the room is held until the old one is gone", held, oneSize)
	equal(t, "live", live, 1)
	c.report(old, api.PhaseComplete)
	held, live, _ = c.m.Snapshot().NodeHeld("n1")
	equal(t, "held", held, api.Resources{})
	equal(t, "live", live, 0)
}

// newClusterWithOneOld returns a cluster in which web[0] still runs version 1 after version 2 was submitted.
func newClusterWithOneOld(t *testing.T, old *api.ID) *cluster {
	c := newCluster(t)
	c.nodes("n1", "n2")
	c.register(testJob("web", api.JobService, 1))
	*old = c.run("web", 1, "n1")[0]
	changed := testJob("web", api.JobService, 1)
	changed.Tasks[0].Image = "newer"
	c.register(changed)
	return c
}

func (c *cluster) desired(id api.ID) api.Desired {
	row, _ := c.m.Snapshot().Row(id)
	return row.Desired
}

func TestRejectedReplacementCancelsStop(t *testing.T) {
	var old api.ID
	c := newClusterWithOneOld(t, &old)
	p := c.plan("web", api.EvalComplete)
	c.put(p, 0, "n9").Replaces = old
	p.Jobs[0].Stops = []model.Stop{{Allocation: old}}
	equal(t, "accepted", c.ok(&CommitPlan{Plan: p}).Accepted, 0)
	equal(t, "desired", c.desired(old), api.DesiredRun)
	equal(t, "evaluation", c.status("web"), api.EvalPending)
}

// TestReplacementStartsFirst checks that a replacement takes over when the old instance is told to stop. If one of the
// two ends earlier, the other one must keep running.
func TestReplacementStartsFirst(t *testing.T) {
	begin := func(t *testing.T) (*cluster, api.ID, api.ID) {
		c := newCluster(t)
		c.nodes("n1", "n2")
		c.register(testJob("web", api.JobService, 1))
		holder := c.run("web", 1, "n1")[0]
		c.report(holder, api.PhaseRunning)
		p := c.plan("web", api.EvalComplete)
		beside := c.put(p, 0, "n2")
		beside.Replaces = holder
		equal(t, "without saying so", c.ok(&CommitPlan{Plan: p}).Accepted, 0)
		beside.Beside = true
		equal(t, "saying so", c.ok(&CommitPlan{Plan: p}).Accepted, 1)
		live := c.live("web")
		equal(t, "live", len(live), 2)
		if r := c.ok(&CommitPlan{Plan: p}).Rejections; len(r) != 1 ||
			!strings.Contains(wording.Reason(r[0].Reason), "already has an instance and a replacement") {
			t.Fatalf("a third allocation was placed: %v", r)
		}
		return c, live[0], live[1]
	}
	counts := func(t *testing.T, c *cluster, running, healthy, failed int) {
		t.Helper()
		sum := c.m.Snapshot().Summary("web")
		equal(t, "running", sum.Counts.Running, running)
		equal(t, "healthy", sum.Healthy, healthy)
		equal(t, "failed", sum.Counts.Failed, failed)
	}
	stop := func(t *testing.T, c *cluster, id api.ID) {
		p := c.plan("web", api.EvalComplete)
		p.Jobs[0].Stops = []model.Stop{{Allocation: id, Reason: "succeeded"}}
		c.ok(&CommitPlan{Plan: p})
		row, _ := c.m.Snapshot().Row(id)
		equal(t, "desired", row.Desired, api.DesiredStop)
	}
	t.Run("it takes over", func(t *testing.T) {
		c, holder, successor := begin(t)
		counts(t, c, 1, 1, 0)
		c.report(successor, api.PhaseRunning, health(api.HealthUnknown))
		counts(t, c, 1, 1, 0)
		stop(t, c, holder)
		counts(t, c, 1, 0, 0)
		c.report(successor, api.PhaseRunning)
		c.report(holder, api.PhaseComplete)
		counts(t, c, 1, 1, 0)
	})
	t.Run("the replacement fails", func(t *testing.T) {
		c, holder, successor := begin(t)
		c.report(successor, api.PhaseFailed)
		counts(t, c, 1, 1, 0)
		p := c.plan("web", api.EvalComplete)
		next := c.put(p, 0, "n2")
		next.Replaces, next.Beside = holder, true
		equal(t, "another one", c.ok(&CommitPlan{Plan: p}).Accepted, 1)
	})
	t.Run("the old instance is lost", func(t *testing.T) {
		c, _, successor := begin(t)
		c.ok(&NodesDown{Nodes: []string{"n1"}})
		equals(t, "live", c.live("web"), []api.ID{successor})
		counts(t, c, 0, 0, 0)
		c.report(successor, api.PhaseRunning)
		counts(t, c, 1, 1, 0)
	})
	t.Run("it is unwanted", func(t *testing.T) {
		c, _, successor := begin(t)
		stop(t, c, successor)
		c.report(successor, api.PhaseComplete)
		counts(t, c, 1, 1, 0)
	})
}

func TestCurrentFirst(t *testing.T) {
	abandoned := model.AllocationRow{ID: 2, Version: 2, Desired: api.DesiredStop, Phase: api.PhaseComplete}
	for name, current := range map[string]model.AllocationRow{
		"survivor":                      {ID: 1, Version: 1, Phase: api.PhaseRunning},
		"updated in place, then failed": {ID: 1, Version: 3, Phase: api.PhaseFailed},
		"later attempt":                 {ID: 3, Version: 2, Phase: api.PhaseFailed},
	} {
		equal(t, name, CurrentFirst(current, abandoned), -1)
		equal(t, name+", reversed", CurrentFirst(abandoned, current), 1)
	}
}
