package wording

import (
	"strings"
	"testing"

	"cube/api"
)

func TestTaskRuns(t *testing.T) {
	digest := "@sha256:" + strings.Repeat("ab", 32)
	commit := &api.Commit{Hash: strings.Repeat("3f2a9c1b", 5)}
	built := []api.Build{{Task: "web"}}
	for _, test := range []struct {
		image  string
		source *api.Source
		want   string
	}{
		{"cube.internal/web" + digest, &api.Source{Builds: built, Commit: commit}, "commit 3f2a9c1"},
		{"cube.internal/web" + digest, &api.Source{Builds: built, Commit: &api.Commit{Hash: commit.Hash, Dirty: true}},
			"commit 3f2a9c1 with uncommitted changes"},
		{"cube.internal/web" + digest, &api.Source{Builds: built}, "cube.internal/web@sha256:abababababab"},
		{"postgres:17" + digest, &api.Source{Commit: commit}, "postgres:17"},
		{"registry:5000/web" + digest, nil, "registry:5000/web@sha256:abababababab"},
		{"", nil, "/bin/web"},
	} {
		task := &api.Task{Name: "web", Image: test.image, Command: "/bin/web"}
		if got := TaskRuns(&api.Job{Source: test.source}, task); got != test.want {
			t.Errorf("got %q, want %q", got, test.want)
		}
	}
}
