//go:build integration

package e2e

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"cube/api"
	"cube/internal/test/hello/helloimage"
)

const rankedTask = `
task "%s" {
  count    = %d
  priority = %d
  image    = "%s"
  args     = ["-listen", "none"]
  resources {
    cpu    = 0.01
    memory = 64
    disk   = %d
  }
}
`

// TestPreemption submits a task that needs the disk space of others. Two instances with a lower priority must be
// preempted. The plan must show the preemptions, and the instances must report the reason.
func TestPreemption(t *testing.T) {
	if onOwnMachine(t) {
		return
	}
	f := newAlone(t, "127.0.9.42")
	f.applySettings(`scheduling { preempt = ["service"] }`)
	nodes, _, err := f.up().ListNodes(t.Context(), api.Query{})
	if err != nil || len(nodes) != 1 {
		t.Fatalf("%d nodes, %v", len(nodes), err)
	}
	third := nodes[0].Resources.Disk / 3 // disk space is only reserved, not used
	task := func(name string, count, priority int, disk int64) string {
		return write(t, name+".hcl", fmt.Sprintf(rankedTask, name, count, priority, helloimage.Tag, disk))
	}
	f.does("task", "run", task("low", 3, 20, third))
	high := task("high", 1, 80, third+third/2)
	f.says(1, "preempting low[", "task", "plan", high)
	f.says(0, "", "task", "run", high)
	f.comesToSay(100*time.Second, "1/3", "task", "status", "low")
	allocs, _, err := f.up().JobAllocations(t.Context(), "low", api.Query{})
	if err != nil {
		t.Fatal(err)
	}
	gone := 0
	for _, a := range allocs {
		if strings.Contains(a.DesiredReason, "preempted by job high (priority 80, this job has 20)") {
			gone++
		}
	}
	if gone != 2 {
		t.Errorf("%d instances of low were preempted by high, want 2", gone)
	}
}
