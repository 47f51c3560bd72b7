//go:build integration

package e2e

import (
	"strings"
	"testing"
)

const stubbornTask = `
task "web" {
  image        = "cube/hello:1"
  args         = ["-listen", "none", "-ignore-term"]
  kill_timeout = "1s"
  resources { memory = 32 }
  update { min_healthy_time = "0s" }
}
`

const hungryTask = `
task "hog" {
  image = "cube/hello:1"
  args  = ["-listen", "none", "-memory", "64", "-lines", "1"]
  resources { memory = 16 }
  restart { delay = "20s" } # The status only shows the reason during this delay.
}
`

// TestKillsAreReported runs a second process out of memory, and then lets the main process outlast its kill_timeout.
// In another task, the main process runs out of memory.
func TestKillsAreReported(t *testing.T) {
	if onOwnMachine(t) {
		return
	}
	f := newAlone(t, "127.0.9.122")
	f.does("task", "run", write(t, "web.hcl", stubbornTask))
	id := f.instance("web[0]").ID
	if code, out := f.cube(execHello("web", "-print=/dev/zero")...); code != 137 {
		t.Fatalf("the process exited with code %d, want 137:\n%.200s", code, out)
	}
	const oom = "web[0]: one of its processes ran out of memory (limit 32 MiB)"
	f.comesToSay(generous, oom, "task", "timeline", "web")
	f.says(0, oom, "task", "status", "web")

	f.does("task", "stop", "web")
	f.says(0, "web[0]: killed because it did not stop within kill_timeout (1s)", "task", "timeline", "web")
	if out := f.does("alloc", "status", id); strings.Contains(out, "out of memory") {
		t.Errorf("the second kill is blamed on memory:\n%s", out)
	}

	f.does("task", "run", "-detach", write(t, "hog.hcl", hungryTask))
	hog := f.agree("hog", 1, generous)[0]
	f.comesToSay(generous, "out 1", "task", "logs", "hog") // It now handles the signal.
	docker(t, "kill", "--signal", "USR1", hog.ID)
	f.comesToSay(generous, "hog[0]: out of memory (limit 16 MiB); restart 1 in 20s", "task", "status", "hog")
	f.comesToSay(generous, "exit code 137 (SIGKILL), out of memory", "alloc", "status", hog.Alloc)
}
