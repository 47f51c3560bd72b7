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

const unevenTask = `
task "web" {
  count          = 4
  image          = "%s"
  shutdown_delay = "1s"
  port "http" {}
  resources {
    cpu    = 0.05
    memory = 32
  }
  check "up" {
    type     = "http"
    path     = "/healthz"
    interval = "1s"
  }
  update {
    min_healthy_time = "500ms"
  }
}
`

// TestRebalance adds a second node and moves half of the instances there. No requests may fail during the move.
// Afterwards, there must be nothing left to move.
func TestRebalance(t *testing.T) {
	if onOwnMachine(t) {
		return
	}
	f := newAlone(t, "127.0.9.44")
	f.does("task", "run", write(t, "web.hcl", fmt.Sprintf(unevenTask, helloimage.Tag)))
	f.deployed(1, api.DeploymentSuccessful)
	f.says(0, "Nothing to move: no instance would benefit enough from moving (4 checked)", "rebalance", "-plan")
	f.says(0, "Nothing to move", "rebalance")
	f.says(255, "no rebalance is in progress", "rebalance", "-cancel")
	f.join("n2", "127.0.9.45")

	if out := f.says(1, "2 moves", "rebalance", "-plan"); !strings.Contains(out, "nodes in use: 1 -> 2") {
		t.Errorf("the plan does not show its effect:\n%s", out)
	}
	f.underRequests(func() { f.says(0, "2 of 2 instances moved", "rebalance") })
	f.agree("web", 4, 100*time.Second)
	f.says(0, "Nothing to move", "rebalance", "-plan")
	if out := f.says(0, "", "rebalance", "-status"); strings.Count(out, " done ") != 2 {
		t.Errorf("rebalance -status does not show two completed moves:\n%s", out)
	}
	out := f.says(0, ": moved from n1 to n2", "task", "timeline", "web")
	if !strings.Contains(out, "placed on n2: rebalancing by ") {
		t.Errorf("the timeline does not show the new node:\n%s", out)
	}
	allocs, _, err := f.up().JobAllocations(t.Context(), "web", api.Query{})
	if err != nil {
		t.Fatal(err)
	}
	on := map[string]int{}
	for _, a := range allocs {
		if a.Desired == api.DesiredRun {
			on[a.NodeName]++
		}
	}
	if on["n1"] != 2 || on["n2"] != 2 {
		t.Errorf("instances per node: %v", on)
	}
}
