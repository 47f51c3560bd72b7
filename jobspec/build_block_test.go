package jobspec

import (
	"fmt"
	"strings"
	"testing"

	"cube/api"
)

func TestBuildBlock(t *testing.T) {
	f, err := Parse([]byte(`task "web" {
		build {}
	}
	job "shop" {
		task "db" { image = "postgres:18" }
		task "worker" {
			build {
				context = "../shop/"
				dockerfile = "worker.Dockerfile"
				target = "prod"
				platform = "linux/arm64"
				args = { RUBY = 3.4 }
			}
		}
	}`), "f.hcl", nil)
	if err != nil {
		t.Fatal(err)
	}
	for i, want := range []api.Build{
		{Task: "web", Context: ".", Dockerfile: "Dockerfile"},
		{Task: "worker", Context: "../shop", Dockerfile: "worker.Dockerfile", Target: "prod", Platform: "linux/arm64",
			Args: map[string]string{"RUBY": "3.4"}},
	} {
		j := f.Jobs[i]
		if got := j.Builds(); len(got) != 1 || !got[0].Equal(want) || !api.IsClusterImage(j.Task(want.Task).Image) {
			t.Errorf("job %s: got %+v, want %+v", j.Name, got, want)
		}
	}
}

func TestInvalidBuildBlock(t *testing.T) {
	const secret = "variable \"key\" {\ndefault = \"x\"\nsensitive = true\n}\n"
	for body, want := range map[string]string{
		"image = \"x\"\nbuild {}":                          "f.hcl:3:1: a task cannot have both an image and a build",
		"driver = \"raw_exec\"\ncommand = \"x\"\nbuild {}": "build is not supported by the raw_exec driver",
		`build { platform = "arm64" }`:                     `f.hcl:2:20: invalid platform "arm64"`,
		`build { context = "" }`:                           "context must not be empty",
		`build { args = { "A=B" = "c" } }`:                 "invalid build argument name",
		`build { args = { KEY = var.key } }`:               "sensitive",
		`build { contxt = "." }`:                           `did you mean "context"?`,
	} {
		_, err := Parse(fmt.Appendf(nil, "task \"web\" {\n%s\n}\n%s", body, secret), "f.hcl", nil)
		if !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%s: got %v, want %q", body, err, want)
		}
	}
}
