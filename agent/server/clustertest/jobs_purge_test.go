package clustertest

import (
	"testing"

	"cube/api"
	"cube/internal/test/cubetest"
	"cube/internal/test/memnet"
)

func TestPurge(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		ctx := cubetest.AsOwner()
		c := cubetest.Empty(t)
		m := c.StartServer(1, "s1", cubetest.Dev)
		cubetest.LeaderOf(m).Register(cubetest.Job("web", 1))
		cubetest.WantCode(t, m.Jobs.PurgeJob(ctx, "nobody", api.WriteMeta{}), api.CodeNotFound)
		if _, err := m.Jobs.StopJob(ctx, "web", api.StopRequest{}, api.WriteMeta{}); err != nil {
			t.Fatal(err)
		}
		if err := m.Jobs.PurgeJob(ctx, "web", api.WriteMeta{RequestID: "once"}); err != nil {
			t.Fatal(err)
		}
		if jobs, _, err := m.Jobs.ListJobs(ctx, api.Query{}); err != nil || len(jobs) != 0 {
			t.Errorf("after the purge: got jobs %+v, %v", jobs, err)
		}
		cubetest.WantCode(t, m.Jobs.PurgeJob(ctx, "web", api.WriteMeta{RequestID: "once"}), api.CodeNotFound)
		if r := m.Register(cubetest.Job("web", 1)); r.Jobs[0].Version != 2 {
			t.Errorf("the new job has version %d, want 2", r.Jobs[0].Version)
		}
	})
}
