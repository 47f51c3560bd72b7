package fsm

import (
	"testing"
	"time"

	"cube/api"
	"cube/internal/model"
)

// retryStory returns a cluster with rescheduled instances and a waiting evaluation.
func retryStory(t failer) *cluster {
	c := newCluster(t)
	c.nodes("n1", "n2")
	c.register(testJob("web", api.JobService, 2))
	web := c.run("web", 2, "n1")
	c.report(web[0], api.PhaseFailed, func(st *model.AllocationStatus) {
		st.Failure, st.ExitCode = model.FailureExit,
			3
	})
	wait := c.plan("web", api.EvalWaiting)
	wait.Jobs[0].WakeAt = c.m.Snapshot().Now() + int64(30*time.Second)
	c.ok(&CommitPlan{Plan: wait})
	c.wait(30 * time.Second)
	again := c.plan("web", api.EvalComplete)
	p := c.put(again, 0, "n2")
	p.Replaces, p.Tracker = web[0], model.RescheduleTracker{Since: c.m.Snapshot().Now(), Used: 1, Streak: 1}
	c.ok(&CommitPlan{Plan: again})
	c.report(web[1], api.PhaseFailed)
	wait = c.plan("web", api.EvalBlocked)
	wait.Jobs[0].WakeAt = c.m.Snapshot().Now() + int64(time.Hour)
	c.ok(&CommitPlan{Plan: wait})
	return c
}

func TestRescheduleHistory(t *testing.T) {
	c := newCluster(t)
	c.nodes("n1", "n2")
	c.register(testJob("web", api.JobService, 1))
	first := c.run("web", 1, "n1")[0]
	placed := c.m.Snapshot().Now()
	c.wait(time.Minute)
	c.report(first, api.PhaseFailed)
	ended := c.m.Snapshot().Now()
	past := c.m.Snapshot().RescheduleHistory(first)
	if past.PlacedAt != placed || past.EndedAt != ended || past.Tracker != (model.RescheduleTracker{}) ||
		len(past.FailedNodes) != 1 ||
		past.FailedNodes[0] != "n1" {
		t.Fatalf("%+v; it was placed at %d and ended at %d", past, placed, ended)
	}
	last := first
	tracker := model.RescheduleTracker{Since: ended, Used: 1, Streak: 1}
	for i, node := range []string{"n2", "n1", "n2", "n2", "n2"} {
		p := c.plan("web", api.EvalComplete)
		next := c.put(p, 0, node)
		next.Replaces, next.Tracker = last, tracker
		c.ok(&CommitPlan{Plan: p})
		last = c.live("web")[0]
		c.report(last, api.PhaseFailed, func(st *model.AllocationStatus) {
			if i == 4 {
				st.Failure = model.FailurePortTaken
			}
		})
	}
	past = c.m.Snapshot().RescheduleHistory(last)
	equal(t, "tracker", past.Tracker, tracker)
	equals(t, "where it failed, the latest first", past.FailedNodes, []string{"n2", "n1"})
	c.ok(c.m.Snapshot().Garbage(100))
	equal(t, "rows that are kept", len(collect(c.m.Snapshot().Rows())), keptEnded)
	equal(t, "pasts that are kept", c.m.Snapshot().allocations.trackers.Len(), keptEnded)
	if past := c.m.Snapshot().RescheduleHistory(first); past.EndedAt != 0 || past.FailedNodes != nil {
		t.Errorf("history of an unknown allocation: %+v", past)
	}
}
