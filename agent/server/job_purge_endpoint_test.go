package server

import (
	"testing"

	"cube/api"
	"cube/internal/memnet"
)

func TestPurge(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		ctx := asOwner()
		c := newCluster(t)
		m := c.start(1, "s1", t.TempDir(), func(cfg *Config) { cfg.Dev = true })
		leaderOf(m).register(job("web", 1))
		wantCode(t, m.PurgeJob(ctx, "nobody", api.WriteMeta{}), api.CodeNotFound)
		if _, err := m.StopJob(ctx, "web", api.StopRequest{}, api.WriteMeta{}); err != nil {
			t.Fatal(err)
		}
		if err := m.PurgeJob(ctx, "web", api.WriteMeta{RequestID: "once"}); err != nil {
			t.Fatal(err)
		}
		if jobs, _, err := m.ListJobs(ctx, api.Query{}); err != nil || len(jobs) != 0 {
			t.Errorf("after the purge: got jobs %+v, %v", jobs, err)
		}
		wantCode(t, m.PurgeJob(ctx, "web", api.WriteMeta{RequestID: "once"}), api.CodeNotFound)
		if r := m.register(job("web", 1)); r.Jobs[0].Version != 2 {
			t.Errorf("the new job has version %d, want 2", r.Jobs[0].Version)
		}
	})
}
