package fsm

import (
	"testing"

	"cube/api"
)

func TestBatchSlotStaysComplete(t *testing.T) {
	c := newCluster(t)
	c.nodes("n1", "n2")
	c.register(testJob("sum", api.JobBatch, 70))
	ids := c.run("sum", 70, "n1", "n2")
	c.report(ids[65], api.PhaseComplete)
	c.report(ids[1], api.PhaseFailed)
	done := func(version uint64, slot uint32) bool { return c.m.Snapshot().Completed("sum", "sum", version, slot) }
	equal(t, "slot 65", done(1, 65), true)
	equal(t, "slot 1", done(1, 1), false)
	equal(t, "evaluation after a failure", c.status("sum"), api.EvalPending)

	p := c.plan("sum", api.EvalComplete)
	c.put(p, 65, "n1")
	equal(t, "accepted", c.ok(&CommitPlan{Plan: p}).Accepted, 0)

	c.register(testJob("sum", api.JobBatch, 71)) // changing the count keeps the lineage
	equal(t, "carried over", done(2, 65), true)
	other := testJob("sum", api.JobBatch, 71)
	other.Tasks[0].Image = "another"
	c.register(other)
	equal(t, "other instances", done(3, 65), false)
	equal(t, "the old ones", done(2, 65), true)
}

func TestStoppedBatchJobStartsOver(t *testing.T) {
	c := newCluster(t)
	c.nodes("n1")
	c.register(testJob("sum", api.JobBatch, 1))
	c.report(c.run("sum", 1, "n1")[0], api.PhaseComplete)
	equal(t, "status", c.m.Snapshot().Summary("sum").Status, api.JobComplete)
	equal(t, "unchanged", c.register(testJob("sum", api.JobBatch, 1)).Changed, false)
	c.ok(&StopJob{Name: "sum"})
	equal(t, "version", c.register(testJob("sum", api.JobBatch, 1)).Version, 2)
	equal(t, "completed", c.m.Snapshot().Completed("sum", "sum", 2, 0), false)
	equal(t, "placed again", len(c.run("sum", 1, "n1")), 1)
}

func TestBatchJobStaysCompleteWithoutItsNode(t *testing.T) {
	c := newCluster(t)
	c.nodes("n1", "n2")
	c.register(testJob("sum", api.JobBatch, 2))
	for _, id := range c.run("sum", 2, "n1", "n2") {
		c.report(id, api.PhaseComplete)
	}
	c.ok(&RemoveNode{Node: "n1", Force: true})
	equal(t, "counts", c.m.Snapshot().Summary("sum").Counts, api.PhaseCounts{Complete: 2})
}
