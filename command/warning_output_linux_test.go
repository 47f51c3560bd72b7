package command

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"cube/command/cli"
)

func TestPlanAndRunGiveTheSameWarnings(t *testing.T) {
	const source = `
task "web" {
  driver = "fake"
  count  = 2
  port "sql" {
    static = 5432
    allow  = ["wroker", "worker"]
  }
  prestart "migrate" {}
}
task "worker" { driver = "fake" }`
	path := filepath.Join(t.TempDir(), "web.hcl")
	if err := os.WriteFile(path, []byte(source), 0o600); err != nil {
		t.Fatal(err)
	}
	withCluster(t, 2, func(u user) {
		warnings := func(count, exitCode int, command ...string) string {
			u.types(exitCode, append(command, path)...)
			if got := strings.Count(u.stderr.String(), "Warning: "); got != count {
				u.t.Errorf("%s gave %d warnings, want %d:\n%s", command, got, count, &u.stderr)
			}
			return u.stderr.String()
		}
		offline := warnings(2, 0, "task", "validate")
		planned := warnings(3, cli.ExitChanges, "task", "plan")
		if ran := warnings(3, 0, "run", "-detach"); ran != planned || !strings.HasPrefix(ran, offline) {
			u.t.Errorf("validate:\n%s\nplan:\n%s\nrun:\n%s", offline, planned, ran)
		}
	})
}
