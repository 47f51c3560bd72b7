//go:build integration

package e2e

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"cube/api"
	"cube/internal/test/hello/helloimage"
	"cube/internal/test/waittest"
)

const leavingTask = `
task "web" {
  count          = 2
  image          = "%s"
  shutdown_delay = "1h"
  port "http" {}
  resources {
    cpu    = 0.05
    memory = 32
  }
  update {
    min_healthy_time = "1s"
  }
}
`

// TestShutdownDelay checks that a stopping instance keeps serving requests until its shutdown_delay has passed, even if
// its agent restarts. With -no-shutdown-delay, it must stop immediately.
func TestShutdownDelay(t *testing.T) {
	if onOwnMachine(t) {
		return
	}
	f := newAlone(t, "127.0.9.11")
	f.does("task", "run", write(t, "web.hcl", fmt.Sprintf(leavingTask, helloimage.Tag)))
	f.health("web[0]", api.HealthHealthy, 0)
	before := f.agree("web", 2, 100*time.Second)
	first := f.instance("web[0]")

	leaving := func() error {
		a, _, err := f.up().Allocation(t.Context(), first.ID, api.Query{})
		switch {
		case err != nil:
			return err
		case a.Desired != api.DesiredStop || a.Phase != api.PhaseRunning || a.Health != api.HealthUnknown ||
			!strings.Contains(a.Message, "shutdown delay of 1h"):
			return fmt.Errorf("desired %v, but %v, %v: %s", a.Desired, a.Phase, a.Health, a.Message)
		}
		answer, err := http.Get(fmt.Sprintf("http://%s:%d/", a.NodeAddress, a.Ports[0].Host))
		if err != nil {
			return err
		}
		return answer.Body.Close()
	}
	f.does("task", "scale", "-detach", "web", "1")
	f.does("task", "scale", "-detach", "web", "0")
	waittest.Eventually(f.t, "web[0] is out of rotation and still answers", 100*time.Second, leaving)

	agent := f.servers[0]
	agent.end(t, 15)
	agent.start(t)
	waittest.Eventually(f.t, "the node is ready again", generous, func() error { return f.nodesReady(1) })
	waittest.Eventually(f.t, "web[0] still answers", 100*time.Second, leaving)
	if now := f.running(); shared(before, now) != 2 {
		t.Errorf("restarting the agent changed the containers from %v to %v", before, now)
	}

	f.says(0, "has stopped", "alloc", "stop", "-no-shutdown-delay", first.ID)
	if left := f.running(); len(left) != 1 {
		t.Errorf("containers after stopping one without delay: %v", left)
	}
	f.says(0, "has stopped", "task", "stop", "-no-shutdown-delay", "web")
	if left := f.running(); len(left) != 0 {
		t.Errorf("leftover containers: %v", left)
	}
}
