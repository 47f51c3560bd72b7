package clustertest

import (
	"strings"
	"testing"

	"cube/agent/server/workloads/jobs"
	"cube/api"
	"cube/internal/test/cubetest"
	"cube/internal/test/memnet"
)

// TestTaskFile submits a task file. A repeated request has no effect, and a different one with the same request ID is a
// conflict.
func TestTaskFile(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		ctx := cubetest.AsOwner()
		c := cubetest.Empty(t)
		m := c.StartServer(1, "s1", cubetest.Dev)
		cubetest.LeaderOf(m)
		file := api.Submission{FileName: "web.hcl", Source: "task \"web\" {\n  image = \"hello\"\n  count = 2\n}\n"}
		first, err := m.Jobs.RegisterJobs(ctx, file, api.WriteMeta{RequestID: "r1", Who: "me"})
		if err != nil {
			t.Fatal(err)
		}
		again, err := m.Jobs.RegisterJobs(ctx, file, api.WriteMeta{RequestID: "r1", Who: "me@s2"})
		if err != nil || len(again.Jobs) != 1 || again.Jobs[0] != first.Jobs[0] {
			t.Errorf("repeated request: got %+v, %v; want %+v", again, err, first)
		}
		file.Source = strings.Replace(file.Source, "2", "3", 1)
		_, err = m.Jobs.RegisterJobs(ctx, file, api.WriteMeta{RequestID: "r1", Who: "me"})
		cubetest.WantCode(t, err, api.CodeConflict)
		if status, _, err := m.Jobs.Job(ctx, "web", api.Query{}); err != nil || status.Job.Source == nil ||
			status.Job.Tasks[0].Count != 2 {
			t.Errorf("got job %+v, %v", status, err)
		}
		for _, bad := range []api.Submission{{}, {Source: "task {", FileName: "x.hcl"}, {Job: &api.Job{Name: "../x"}},
			{Source: "x", Job: cubetest.Job("x", 1)}} {
			_, err := m.Jobs.RegisterJobs(ctx, bad, api.WriteMeta{})
			cubetest.WantCode(t, err, api.CodeInvalid)
		}
		_, err = m.Jobs.RegisterJobs(ctx, api.Submission{Source: "task {"}, api.WriteMeta{})
		cubetest.WantCode(t, err, api.CodeInvalid)
		if err != nil && !strings.HasPrefix(err.Error(), "<source>:1:") {
			t.Errorf("without a file name: %v", err)
		}
		_, err = m.Jobs.RegisterJobs(ctx,
			api.Submission{Source: "task {", FileName: strings.Repeat("x", jobs.MaxFileName+1)},
			api.WriteMeta{})
		cubetest.WantCode(t, err, api.CodeTooLarge)
	})
}
