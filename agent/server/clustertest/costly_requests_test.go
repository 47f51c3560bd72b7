package clustertest

import (
	"context"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"

	"cube/api"
	"cube/internal/lib/share"
	"cube/internal/test/cubetest"
)

func TestCostlyRequests(t *testing.T) {
	cubetest.WithTenants(t, func(t *testing.T, w cubetest.Tenants) {
		ctx := cubetest.AsOwner()
		w.Register(cubetest.Job("web", 1))

		var huge api.Submission
		for i := range 11 {
			huge.Source += fmt.Sprintf("task \"t%d\" {\nimage = \"a:1\"\ncount = %d\n}\n", i, api.MaxTaskInstances)
		}
		_, err := w.Jobs.PlanJobs(ctx, huge)
		cubetest.WantWords(t, err, "1100000 instances")

		runs := slices.Repeat([]api.Assumption{{Run: new(cubetest.TaskWith("a", "a:1", ""))}}, 11)
		_, _, err = w.Jobs.Simulate(ctx, api.SimulationRequest{Changes: runs}, api.Query{})
		cubetest.WantWords(t, err, "can run 10 task files")

		for _, pattern := range []string{strings.Repeat("(?:a?b?c?){1000}", 2), strings.Repeat(`\pL`, 100)} {
			w.As("root").Expect(400, "too complex", "GET /v1/jobs/web/log-search?grep="+url.QueryEscape(pattern), "")
		}

		// A small file costs what it expands to, and what it takes to parse.
		expands := cubetest.TaskWith("a", "a:1", "args = ["+strings.Repeat(`format("%10000s", ""),`, 10)+"]")
		manyTokens := cubetest.TaskWith("a", "a:1", strings.Repeat("\n", 2000))
		for _, sub := range []api.Submission{expands, manyTokens} {
			var pool share.Pool
			charged := share.WithAccount(ctx, &share.Account{Pool: &pool, Limit: 1})
			if _, err := w.Jobs.ValidateJobs(charged, sub); err != nil || pool.Total() < 500<<10 {
				t.Errorf("%d bytes were charged for %.60q: %v", pool.Total(), sub.Source, err)
			}
		}
	})
}

func TestDiffsWaitForTheirTurn(t *testing.T) {
	cubetest.WithTenants(t, func(t *testing.T, w cubetest.Tenants) {
		w.Register(cubetest.Job("web", 1))
		ctx, cancel := context.WithTimeout(cubetest.AsOwner(), time.Second)
		defer cancel()
		for {
			release, err := w.Scheduling.AcquireCPU(ctx)
			if err != nil {
				break
			}
			defer release()
		}
		if _, _, err := w.Jobs.JobHistory(ctx, "web", api.Query{Stale: true}); err == nil {
			t.Error("the history was computed while all slots were taken")
		}
		if _, _, err := w.Jobs.JobChanges(ctx, "web", api.Query{Stale: true}); err == nil {
			t.Error("the changes were computed while all slots were taken")
		}
	})
}
