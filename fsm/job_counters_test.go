package fsm

import (
	"testing"

	"cube/api"
)

func TestSummaryCounts(t *testing.T) {
	c := newCluster(t)
	c.nodes("n1")
	c.register(testJob("web", api.JobService, 4))
	expect := func(status string, want api.PhaseCounts) {
		t.Helper()
		sum := c.m.Snapshot().Summary("web")
		equal(t, "status", sum.Status, status)
		equal(t, "counts", sum.Counts, want)
	}
	expect(api.JobPending, api.PhaseCounts{Queued: 4})
	ids := c.run("web", 3, "n1")
	expect(api.JobPending, api.PhaseCounts{Queued: 1, Pending: 3})
	c.report(ids[0], api.PhasePreparing)
	c.report(ids[1], api.PhaseRunning)
	c.report(ids[2], api.PhaseFailed)
	expect(api.JobDegraded, api.PhaseCounts{Queued: 1, Preparing: 1, Running: 1, Failed: 1})
	c.register(testJob("web", api.JobService, 2))
	expect(api.JobUpdating, api.PhaseCounts{Preparing: 1, Running: 1})
	c.report(ids[0], api.PhaseRunning)
	expect(api.JobUpdating, api.PhaseCounts{Running: 2})
	equal(t, "no such job", c.m.Snapshot().Summary("nobody").Name, "")
}
