package fsm

import (
	"testing"

	"cube/api"
	"cube/api/reason"
	"cube/internal/model"
)

func TestEndsOfAServiceThatNeverRestarts(t *testing.T) {
	c := newCluster(t)
	c.nodes("n1")
	job := testJob("web", api.JobService, 3)
	job.Tasks[0].Restart.Condition = api.RestartNever
	c.register(job)
	ids := c.run("web", 3, "n1")
	c.report(ids[0], api.PhaseComplete, func(s *model.AllocationStatus) { s.Message = reason.Exit.New(0, 0) })
	c.report(ids[1], api.PhaseComplete, func(s *model.AllocationStatus) { s.Message = reason.AgentStopped.New() })
	equal(t, "a new version without a failure", c.register(job).Changed, false)
	c.report(ids[2], api.PhaseFailed, func(s *model.AllocationStatus) {
		s.Failure = model.FailureExit
	})
	equal(t, "a new version after a failure", c.register(job).Changed, true)

	s, task := c.m.Snapshot(), job.Tasks[0].Name
	equal(t, "the program has exited", s.Completed("web", task, 2, 0), true)
	equal(t, "the node has stopped it", s.Completed("web", task, 2, 1), false)
	equal(t, "complete instances", s.Summary("web").Counts.Complete, 1)
}
