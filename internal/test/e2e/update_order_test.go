//go:build integration

package e2e

import (
	"fmt"
	"strings"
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

const crashingUpdate = `
task "web" {
  image = "%s"
  args  = [%s]
  update { min_healthy_time = "3s" }
}
`

// TestFailedUpdateKeepsOldInstance checks that the old instance keeps running, and that its logs are still shown.
func TestFailedUpdateKeepsOldInstance(t *testing.T) {
	if onOwnMachine(t) {
		return
	}
	f := newAlone(t, "127.0.133.1")
	f.does("task", "run", write(t, "web.hcl", fmt.Sprintf(crashingUpdate, helloimage.Tag, `"-lines", "3"`)))
	const crash = `"-exit-after", "0s", "-exit-code", "3"`
	logs := f.does("task", "logs", "web")
	f.does("task", "run", "-detach", write(t, "web.hcl", fmt.Sprintf(crashingUpdate, helloimage.Tag, crash)))
	f.comesToSay(generous, "restarted", "task", "timeline", "web")
	f.does("deployment", "fail", "web")
	f.says(0, "update-failed", "task", "status")
	for line := range strings.Lines(logs) {
		f.says(0, line, "task", "logs", "web")
	}
}

// TestRecoverFromFailedUpdate checks that an instance that outlived its replacement is still the current one.
func TestRecoverFromFailedUpdate(t *testing.T) {
	if onOwnMachine(t) {
		return
	}
	f := newAlone(t, "127.0.131.2")
	good := write(t, "web.hcl", fmt.Sprintf(crashingUpdate, helloimage.Tag, ""))
	bad := write(t, "bad.hcl", fmt.Sprintf(crashingUpdate, helloimage.Tag, `"-exit-after", "0s", "-exit-code", "3"`))
	const first = "{{with index .Allocations 0}}{{.ID}} version {{.JobVersion}} replaced by [{{.ReplacedBy}}]{{end}}"
	f.does("task", "run", good)
	id := strings.Fields(f.does("task", "status", "-t", first, "web"))[0]
	for i, repair := range [][]string{{"task", "revert", "web"}, {"task", "run", good}} {
		f.does("task", "run", "-detach", bad)
		f.comesToSay(generous, fmt.Sprintf("version %d", 2*i+2), "task", "status", "-t", first, "web")
		f.does("deployment", "fail", "web")
		f.comesToSay(generous, id, "task", "status", "-t", first, "web")
		f.does(repair...)
		f.does("task", "run", good)
		f.says(0, fmt.Sprintf("%s version %d replaced by []", id, 2*i+3), "task", "status", "-t", first, "web")
	}
}
