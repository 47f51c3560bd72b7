package jobs

import (
	"strings"
	"testing"

	"cube/api"
)

func TestChangesNameCommits(t *testing.T) {
	version := func(digest, commit string) *api.Job {
		task := api.DefaultTask("web")
		task.Image = "cube.internal/web@sha256:" + strings.Repeat(digest, 64)
		return &api.Job{Name: "web", Tasks: []*api.Task{task}, Source: &api.Source{Builds: []api.Build{{Task: "web"}},
			Commit: &api.Commit{Hash: strings.Repeat(commit, 40)}}}
	}
	imageChange := func(before, after *api.Job) api.FieldDiff {
		d := api.DiffJobs(before, after)
		nameCommits(d, before, after)
		return d.Blocks[0].Fields[0]
	}
	if f := imageChange(version("a", "1"), version("b", "2")); f.Old != "commit 1111111" || f.New != "commit 2222222" {
		t.Errorf("got %+v", f)
	}
	if f := imageChange(version("a", "1"), version("b", "1")); f.Old == f.New {
		t.Errorf("two builds of one commit look the same: %+v", f)
	}
}
