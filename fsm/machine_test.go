package fsm

import (
	"testing"
	"time"

	"cube/api"
)

func TestTimeOnlyMovesForward(t *testing.T) {
	c := newCluster(t)
	now := c.m.Snapshot().Now()
	c.wait(-time.Hour)
	c.ok(&Reap{})
	equal(t, "time", c.m.Snapshot().Now(), now)
}

func TestEntryIsAppliedOnce(t *testing.T) {
	c := newCluster(t)
	c.register(testJob("web", api.JobService, 1))
	r := c.m.Apply(c.index, &Command{Body: &StopJob{Name: "web"}})
	equal(t, "code", api.CodeOf(r.Err), api.CodeConflict)
	equal(t, "stopped", c.m.Snapshot().Job("web").Stopped, false)
}

func TestLaterReadersDoNotCompeteWithApply(t *testing.T) {
	m := newCluster(t).m
	first, second := m.Snapshot(), make(chan *Snapshot, 1)
	m.mu.Lock()
	defer m.mu.Unlock()
	go func() { second <- m.Snapshot() }()
	select {
	case got := <-second:
		equal(t, "index", got.Index(), first.Index())
	case <-time.After(time.Minute):
		t.Error("the reader waits for the writer's lock")
	}
}
