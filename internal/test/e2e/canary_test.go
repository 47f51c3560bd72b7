//go:build integration

package e2e

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"cube/api"
	"cube/internal/test/hello/helloimage"
	"cube/internal/test/waittest"
)

const canaryTask = `
task "web" {
  count = 2
  image = "%s"
  args  = [%s]
  resources {
    cpu    = 0.02
    memory = 16
  }
  update {
    canary           = %d
    order            = "start-first"
    min_healthy_time = "%s"
    auto_revert      = true
  }
}
`

// TestDeploymentCommands promotes, pauses, resumes and fails deployments. A failed deployment must be reverted.
func TestDeploymentCommands(t *testing.T) {
	if onOwnMachine(t) {
		return
	}
	f := newAlone(t, "127.0.9.22")
	submit := func(args string, canary int, settles string) {
		t.Helper()
		file := write(t, "web.hcl", fmt.Sprintf(canaryTask, helloimage.Tag, args, canary, settles))
		f.does("task", "run", "-detach", file)
	}
	submit("", 0, "100ms")
	f.deployed(1, api.DeploymentSuccessful)

	submit(`"-lines", "1"`, 1, "100ms")
	waittest.Eventually(f.t, "a canary is waiting to be promoted", 150*time.Second, func() error {
		d, _, err := f.up().Deployment(t.Context(), "web", api.Query{})
		if err != nil || d.Version != 2 || !strings.Contains(d.Reason, "waiting for promotion") ||
			d.Tasks[0].Placed != 1 {
			return fmt.Errorf("deployment: %+v, %v", d, err)
		}
		return nil
	})
	f.does("deployment", "promote", "web")
	f.deployed(2, api.DeploymentSuccessful)

	submit(`"-lines", "2"`, 0, "2s")
	f.does("deployment", "pause", "web")
	f.deployed(3, api.DeploymentPaused)
	f.does("deployment", "resume", "web")
	f.deployed(3, api.DeploymentSuccessful)

	submit(`"-lines", "3"`, 1, "1s")
	f.does("deployment", "fail", "web")
	f.deployed(5, api.DeploymentSuccessful)
	f.says(0, "rolled back to version 3 because version 4 failed", "task", "history", "web")
	f.agree("web", 2, 150*time.Second)
}
