package fsm

import (
	"testing"

	"cube/api"
)

func TestNewEpochEvaluatesAllJobs(t *testing.T) {
	c := newCluster(t)
	c.nodes("n1")
	c.register(testJob("a", api.JobService, 1))
	c.register(testJob("b", api.JobService, 1))
	c.register(testJob("c", api.JobService, 1))
	c.run("a", 1, "n1")
	c.ok(&StopJob{Name: "c"})
	last := c.m.Snapshot().Open("c").ID
	c.ok(&RaiseEpoch{})
	s := c.m.Snapshot()
	equal(t, "epoch", s.Epoch(), 1)
	equals(t, "runnable", c.runnable(), []string{"c", "a", "b"}) // a stopped job without instances is not evaluated
	for _, job := range []string{"a", "b"} {
		e := s.Open(job)
		equal(t, "cause", e.Cause, api.CauseRestore)
		if e.ID <= last || e.ID.Epoch() != 1 {
			t.Fatalf("evaluation %d reuses an ID", e.ID)
		}
	}
	c.ok(&RaiseEpoch{Above: 4})
	equal(t, "above the epoch before the restore", c.m.Snapshot().Epoch(), 5)
}
