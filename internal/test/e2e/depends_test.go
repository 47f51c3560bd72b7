//go:build integration

package e2e

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"cube/api"
	"cube/internal/test/hello/helloimage"
	"cube/internal/test/waittest"
)

const dependentTask = `
job "web" {
  task "db" {
    image = "%[1]s"
    args  = ["-health", "503"]
    port "http" {}
    resources {
      cpu    = 0.05
      memory = 32
    }
    check "up" {
      type         = "http"
      path         = "/healthz"
      interval     = "1s"
      start_period = "1s"
    }
    update {
      min_healthy_time = "1s"
    }
  }
  task "front" {
    count = 2
    image = "%[1]s"
    port "http" {}
    resources {
      cpu    = 0.05
      memory = 32
    }
    depends_on "db" {}
  }
}
`

// TestDependsOn checks that a task waits until another one is healthy, and that it gives up after the timeout.
func TestDependsOn(t *testing.T) {
	if onOwnMachine(t) {
		return
	}
	f := newAlone(t, "127.0.9.41")
	file := write(t, "web.hcl", fmt.Sprintf(dependentTask, helloimage.Tag))
	f.does("task", "run", "-detach", file)
	waittest.Eventually(f.t, "db has been placed", 100*time.Second, func() error { return f.placed("web", 1) })
	f.health("web/db[0]", api.HealthUnhealthy, 0)
	f.says(0, "waiting for db to be healthy (0 of 1)", "task", "status", "web")
	if n := len(f.running()); n != 1 {
		t.Errorf("%d containers are running while db is unhealthy", n)
	}
	status, _, err := f.up().Job(t.Context(), "web", api.Query{})
	if err != nil || status.Evaluation.Explanations[0].Waiting != 2 {
		t.Errorf("front should count as waiting, or task run would give up on it: %+v, %v", status, err)
	}
	f.tell(f.instance("web/db[0]"), 200)
	waittest.Eventually(f.t, "front is running", 100*time.Second, func() error {
		if len(f.running()) != 3 {
			return errors.New("not yet")
		}
		return nil
	})
	f.says(0, "3 of 3 instances", "task", "run", file)

	f.does("task", "stop", "web")
	bounded := strings.Replace(fmt.Sprintf(dependentTask, helloimage.Tag), `depends_on "db" {}`,
		`depends_on "db" { timeout = "2s" }`, 1)
	f.says(2, "front: timed out after 2s waiting for db to be healthy", "task", "run", write(t, "bounded.hcl", bounded))
	f.says(0, "timed out after 2s waiting for db to be healthy (0 of 1)", "task", "status", "web")
}
