//go:build integration

package e2e

import (
	"strings"
	"testing"
)

// TestRunsInJobList checks that finished runs do not fill the job list, and that they are purged with their parent.
func TestRunsInJobList(t *testing.T) {
	if onOwnMachine(t) {
		return
	}
	f := newAlone(t, "127.0.112.1")
	f.does("task", "run", write(t, "tick.hcl", `job "tick" {
  type = "batch"
  parameterized {}
  task "tick" {
    image = "cube/hello:1"
    args  = ["-listen", "none", "-exit-after", "10ms"]
  }
}
`))
	for range 3 {
		f.does("task", "dispatch", "tick")
	}
	f.comesToSay(generous, "2 earlier runs not shown", "status")
	if out := f.does("status", "-all"); strings.Count(out, "tick") != 4 {
		t.Errorf("status -all does not list the job and its three runs:\n%s", out)
	}
	f.does("task", "stop", "-purge", "tick")
	f.says(0, "No jobs", "status", "-all")
}
