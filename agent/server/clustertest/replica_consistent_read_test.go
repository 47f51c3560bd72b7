package clustertest

import (
	"testing"
	"time"

	"cube/api"
	"cube/fsm"
	"cube/internal/test/cubetest"
	"cube/internal/test/memnet"
)

// TestBlockingQueries checks that a blocking query returns only when the requested data changes.
func TestBlockingQueries(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		ctx := cubetest.AsOwner()
		c := cubetest.Empty(t)
		m := c.StartServer(1, "s1", cubetest.Dev)
		cubetest.LeaderOf(m).Register(cubetest.Job("web", 1))
		m.Until("evaluated", func(s *fsm.Snapshot) bool { return s.Open("web").Status == api.EvalBlocked })
		_, meta, err := m.Jobs.Job(ctx, "web", api.Query{})
		if err != nil {
			t.Fatal(err)
		}
		start := time.Now()
		_, same, err := m.Jobs.Job(ctx, "web", api.Query{Index: meta.Index, Wait: 10 * time.Second})
		if err != nil || same.Index != meta.Index || time.Since(start) != 10*time.Second {
			t.Errorf("without a change: index %d after %s, %v; want %d after 10s", same.Index, time.Since(start), err,
				meta.Index)
		}
		type resp struct {
			status *api.JobStatus
			meta   api.ReadMeta
			err    error
		}
		results := make(chan resp, 1)
		go func() {
			status, meta, err := m.Jobs.Job(ctx, "web", api.Query{Index: meta.Index, Wait: time.Minute})
			results <- resp{status, meta, err}
		}()
		m.Register(cubetest.Job("other", 1))
		time.Sleep(time.Second)
		if len(results) > 0 {
			t.Error("the query returned after a change of another job")
		}
		m.Register(cubetest.Job("web", 2))
		a := <-results
		if a.err != nil || a.meta.Index <= meta.Index || a.status.Job.Tasks[0].Count != 2 {
			t.Errorf("after the change: %+v, %v", a.meta, a.err)
		}
		_, _, err = m.Jobs.Job(ctx, "nothing", api.Query{Index: 1})
		cubetest.WantCode(t, err, api.CodeNotFound)
	})
}
