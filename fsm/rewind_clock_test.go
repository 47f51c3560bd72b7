package fsm

import (
	"testing"
	"time"

	"cube/api"
)

func TestRewindClockKeepsDeadlinesAndOrder(t *testing.T) {
	c := newCluster(t)
	c.nodes("n1", "n2")
	c.register(testJob("old", api.JobService, 1))
	right := time.Unix(0, c.m.Snapshot().Now()).Add(time.Hour)
	c.wait(400 * 24 * time.Hour)
	c.register(testJob("web", api.JobService, 1))
	c.run("web", 1, "n1")
	c.wait(time.Second)
	c.ok(&DrainNode{Node: "n1", Begin: &api.DrainRequest{Deadline: time.Minute}})
	before := c.m.Snapshot()
	fingerprint := before.Fingerprint()

	c.ok(&RewindClock{To: right.UnixNano()})
	s := c.m.Snapshot()
	drain := s.Node("n1").Drain
	equal(t, "the state's time", time.Unix(0, s.Now()).Sub(right), time.Second)
	equal(t, "the drain's deadline", drain.Deadline.Sub(right).Round(time.Minute), time.Minute)
	equal(t, "web came before the drain", s.Job("web").SubmittedAt.Before(drain.StartedAt), true)
	equal(t, "an earlier time", s.Job("old").SubmittedAt, before.Job("old").SubmittedAt)
	equal(t, "an earlier snapshot", before.Fingerprint(), fingerprint)
}
