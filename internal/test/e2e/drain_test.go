//go:build integration

package e2e

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"cube/api"
	"cube/internal/test/hello/helloimage"
	"cube/internal/test/waittest"
)

const drainedTask = `
task "web" {
  count = 4
  image = "%s"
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
  migrate {
    max_parallel = 2
  }
}

task "pinned" {
  image = "%s"
  args  = ["-listen", ""]
  constraint {
    attribute = "node.name"
    value     = "n1"
  }
  resources {
    cpu    = 0.05
    memory = 32
  }
}
`

// TestDrain drains a node while another node takes over its instances, which must stay healthy. An instance that cannot
// move must keep running until the deadline. Every stopped instance must report why it was stopped.
func TestDrain(t *testing.T) {
	if onOwnMachine(t) {
		return
	}
	f := newAlone(t, "127.0.9.12")
	file := write(t, "shop.hcl", "job \"web\" {\n"+fmt.Sprintf(drainedTask, helloimage.Tag, helloimage.Tag)+"}\n")
	f.does("task", "run", file)
	before := f.agree("web", 5, 100*time.Second)
	f.join("n2", "127.0.9.13")

	for line, want := range map[string]string{
		"nope":                    "no node",
		"-deadline -1h n1":        "-deadline must be positive, got -1h0m0s",
		"-cancel n1":              "is not being drained",
		"-keep-ineligible n1":     "-keep-ineligible requires -cancel",
		"-force -deadline 1m n1":  "-force cannot be combined with -deadline",
		"-cancel -message x n1":   "-cancel cannot be combined with -message",
		"-message \x1b[31mred n1": "must not contain control characters",
	} {
		if out := f.says(1, want,
			append([]string{"node", "drain"}, strings.Split(line, " ")...)...); strings.Count(out, "\n") != 1 {
			t.Errorf("node drain %s does not print a single line:\n%s", line, out)
		}
	}

	f.says(0, "draining", "node", "drain", "-detach", "-deadline", "1h", "-message", "kernel update", "n1")
	stuck := false
	waittest.Eventually(f.t, "four instances have moved", 90*time.Second, func() error {
		allocs, _, err := f.up().JobAllocations(t.Context(), "web", api.Query{})
		if err != nil {
			return err
		}
		healthy, moved := []string{}, 0
		for _, a := range allocs {
			if a.Task == "web" && a.Health == api.HealthHealthy && a.Desired == api.DesiredRun &&
				!slices.Contains(healthy, a.Name) {
				healthy = append(healthy, a.Name)
			}
			if a.Task == "web" && a.Health == api.HealthHealthy && a.NodeName == "n2" {
				moved++
			}
		}
		if len(healthy) < 4 {
			t.Errorf("only %v are healthy", healthy)
		}
		status, _, err := f.up().NodeDrain(t.Context(), "n1", api.Query{})
		if err != nil {
			return err
		}
		for _, left := range status.Left {
			stuck = stuck || (left.Name == "web/pinned[0]" && left.Stuck &&
				strings.Contains(left.Waits, "no other node can run it"))
		}
		if moved != 4 || len(status.Left) != 1 {
			return fmt.Errorf("%d instances have moved: %q", moved, status.Lines())
		}
		return nil
	})
	if !stuck {
		t.Error("the status did not mention the instance that cannot move")
	}
	if out := f.says(0, "web/pinned[0] cannot leave draining node n1", "node", "status", "n1"); !strings.Contains(out,
		"node n1 is draining by ") {
		t.Errorf("node status does not show the drain:\n%s", out)
	}
	f.says(0, "cannot leave draining node", "task", "explain", "web/pinned")
	f.does("node", "drain", "-detach", "-deadline", "1s", "-message", "kernel update", "n1")
	waittest.Eventually(f.t, "the drain is complete", generous, func() error {
		n, _, err := f.up().Node(t.Context(), "n1", api.Query{})
		if err != nil || n.Drain == nil || n.Drain.Stage != api.DrainComplete {
			return fmt.Errorf("%+v, %v", n, err)
		}
		return nil
	})
	now := f.running()
	if len(now) != 4 || shared(before, now) != 0 {
		t.Errorf("the containers changed from %v to %v", before, now)
	}
	allocs, _, err := f.up().JobAllocations(t.Context(), "web", api.Query{})
	if err != nil {
		t.Fatal(err)
	}
	for _, a := range allocs {
		if a.NodeName == "n1" &&
			(!strings.HasPrefix(a.DesiredReason, "node n1 drained by ") ||
				!strings.HasSuffix(a.DesiredReason, ": kernel update")) {
			t.Errorf("%s was stopped because of %q", a.Name, a.DesiredReason)
		}
	}
	f.says(1, "node n1 has already been drained", "node", "drain", "-cancel", "n1")
	f.says(0, "", "node", "eligibility", "-enable", "n1")
	f.agree("web", 5, 100*time.Second)
}
