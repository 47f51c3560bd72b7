//go:build integration

package e2e

import (
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// TestProjectMounts mounts a project's files in every way at once, and looks at them as the container sees them.
func TestProjectMounts(t *testing.T) {
	if onOwnMachine(t) {
		return
	}
	f := newAlone(t, "127.0.9.8")
	file := write(t, "web.hcl", `task "web" {
  image = "cube/hello:1"
  user  = "1234"
  args  = ["-listen", "none", "-open", "/site/data/db"]
  update { min_healthy_time = "0s" }
  artifact "site" {
    source      = "site"
    destination = "/site"
  }
  volume "data" {
    destination = "/site/data"
    seed        = "data"
  }
  volume "part" {
    source      = "data"
    destination = "/part"
    seed        = "data"
    subpath     = "a/etc"
    read_only   = true
  }
  artifact "env" {
    source      = "site/.env"
    destination = "/part/env"
  }
  volume "single" {
    destination = "/site/single"
    seed        = "single"
  }
}`)
	sh := func(dir, script string) {
		t.Helper()
		cmd := exec.Command("sh", "-exc", script)
		cmd.Dir = dir
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Fatalf("%v\n%s", err, out)
		}
	}
	sh(filepath.Dir(file), `mkdir -p site data/a/etc; echo A=secret >site/.env; ln -s /nowhere site/link
		echo one >single; echo two >data/a/etc/two; touch -d @1000 data/db site/own
		chmod 600 data/db site/own; chown -R 1234 data site/own`)
	f.does("task", "run", file)
	pid := strings.TrimSpace(docker(t, "inspect", "-f", "{{.State.Pid}}", f.running()[0].ID))
	sh("/proc/"+pid+"/root", `grep secret site/.env; grep secret part/env; grep one site/single; grep two part/two
		test -L site/link; test $(stat -c %a:%u site/own) = 600:1234; test $(stat -c %Y site/data/db) = 1000
		if touch site/new || touch part/new; then exit 1; fi
		mv site/data/a site/data/b; ln -s / site/data/a`)

	f.does("task", "restart", "-detach", "web")
	f.comesToSay(generous, `cannot mount "a/etc"`, "task", "status", "web")
}
