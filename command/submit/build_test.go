package submit

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"cube/api"
)

func TestBuildStaysInRepository(t *testing.T) {
	repository, outside := t.TempDir(), t.TempDir()
	deploy := filepath.Join(repository, "deploy")
	if err := errors.Join(os.Mkdir(deploy, 0o700), os.Mkdir(filepath.Join(repository, ".git"), 0o700),
		os.Symlink(outside, filepath.Join(deploy, "link")),
		os.WriteFile(filepath.Join(outside, "Dockerfile"), nil, 0o600)); err != nil {
		t.Fatal(err)
	}
	job := &api.Job{Source: &api.Source{FileName: filepath.Join(deploy, "web.hcl")}}
	for _, c := range []struct{ context, dockerfile, want string }{
		{outside, "Dockerfile", "cannot build"},
		{"link", "Dockerfile", "cannot build"},
		{"..", "deploy/link/Dockerfile", "cannot read"}, // the context itself is allowed
	} {
		_, err := prepareBuild(t.Context(), nil, &Files{}, job,
			api.Build{Context: c.context, Dockerfile: c.dockerfile})
		if text := fmt.Sprint(err); !strings.Contains(text, c.want) || !strings.Contains(text, "-allow-read") {
			t.Errorf("%+v: %v", c, err)
		}
	}
}
