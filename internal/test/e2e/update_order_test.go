//go:build integration

package e2e

import (
	"fmt"
	"testing"

	"cube/internal/test/hello/helloimage"
)

const orderedTask = `
task "web" {
  image = "%s"
  env   = { RELEASE = "%d" }
  port "http" { %s }
  update {
    min_healthy_time = "1s"
    auto_revert      = true
    %s
  }
}
`

// TestUpdateOrder checks that plan, run and the job list agree about the update of a single instance.
func TestUpdateOrder(t *testing.T) {
	if onOwnMachine(t) {
		return
	}
	f := newAlone(t, "127.0.131.1")
	release := 0
	file := func(port, order string) string {
		release++
		return write(t, "web.hcl", fmt.Sprintf(orderedTask, helloimage.Tag, release, port, order))
	}
	f.does("task", "run", file("", ""))

	next := file("", "")
	f.says(1, "(start-first)", "task", "plan", next)
	f.does("task", "run", next)
	f.says(0, "its replacement is healthy", "task", "timeline", "web")
	if n := len(f.running()); n != 1 {
		t.Errorf("%d containers are running after the update, want 1", n)
	}

	const static = "static = 18131"
	next = file(static, "")
	f.says(1, "No instance runs until a new one is ready, because the task uses static port", "task", "plan", next)
	f.does("task", "run", next)

	next = file(static, `order = "start-first"`)
	f.says(1, "the update would get stuck", "task", "plan", next)
	f.says(2, "port 18131 is in use on the only node", "task", "run", next)
	f.says(0, "update-stuck", "task", "status")
	f.does("task", "run", file(static, ""))
}
