//go:build integration

package e2e

import (
	"context"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"cube/api"
	"cube/internal/lib/signal"
	"cube/internal/test/hello/helloimage"
	"cube/internal/test/waittest"
)

const rolledTask = `
task "web" {
  count          = 6
  image          = "%s"
  args           = [%s]
  shutdown_delay = "1s"
  port "http" {}
  resources {
    cpu    = 0.02
    memory = 16
  }
  check "up" {
    type     = "http"
    path     = "/healthz"
    interval = "1s"
  }
  update {
    max_parallel      = 3
    order             = "start-first"
    min_healthy_time  = "1s"
    healthy_deadline  = "%s"
    progress_deadline = "3m"
    auto_revert       = true
  }
}
`

// TestRollingUpdate updates six instances without dropping requests. It then deploys an image that does not exist,
// which must be reverted automatically.
func TestRollingUpdate(t *testing.T) {
	if onOwnMachine(t) {
		return
	}
	f := newAlone(t, "127.0.9.21")
	file := func(image, args string) string {
		deadline := "15s"
		if image == helloimage.Tag { // Only the version that must fail is in a hurry.
			deadline = "2m"
		}
		return write(t, "web.hcl", fmt.Sprintf(rolledTask, image, args, deadline))
	}
	f.does("task", "run", file(helloimage.Tag, ""))
	f.deployed(1, api.DeploymentSuccessful)

	f.underRequests(func() {
		f.says(0, "6 of 6 instances healthy", "task", "run", file(helloimage.Tag, `"-lines", "1"`))
		f.deployed(2, api.DeploymentSuccessful)
	})
	before := f.agree("web", 6, generous)

	if code, out := f.cube("task", "run", file("cube/none:1", "")); code != 2 ||
		(!strings.Contains(out, "version 2") && !strings.Contains(out, "version 3")) {
		t.Errorf("with a missing image, task run exited with %d:\n%s", code, out)
	}
	f.deployed(4, api.DeploymentSuccessful)
	f.says(0, "rolled back to version 2 because version 3 failed", "task", "history", "web")
	if now := f.agree("web", 6, generous); shared(before, now) != 6 {
		t.Errorf("a missing image changed the containers from %v to %v", before, now)
	}
	f.says(0, "reverted", "deployment", "list", "web")
}

// deployed waits until the deployment of a version has the given status.
func (f *fleet) deployed(version uint64, want api.DeploymentStatus) {
	f.t.Helper()
	waittest.Eventually(f.t, fmt.Sprintf("the deployment of version %d is %s", version, want), generous, func() error {
		d, _, err := f.up().Deployment(f.t.Context(), "web", api.Query{})
		if err != nil || d.Version != version || d.Status != want {
			return fmt.Errorf("deployment: %+v, %v", d, err)
		}
		return nil
	})
}

// underRequests runs the given function while sending requests in the background.
func (f *fleet) underRequests(do func()) {
	f.t.Helper()
	ctx, enough := context.WithCancel(f.t.Context())
	asked := make(chan int)
	go func() { asked <- f.ask(ctx) }()
	defer func() { // even if do stops the test
		enough()
		if n := <-asked; n < 20 {
			f.t.Errorf("only %d requests were made", n)
		}
	}()
	do()
}

// ask sends requests to all healthy instances until ctx is done, and returns the request count. All must succeed, and
// at least two instances must be healthy at any time.
func (f *fleet) ask(ctx context.Context) int {
	made := 0
	for signal.Pause(ctx, 5*time.Millisecond) {
		listed := time.Now()
		allocs, _, err := f.up().JobAllocations(ctx, "web", api.Query{})
		if err != nil {
			break
		}
		healthy := 0
		for _, a := range allocs {
			if a.Desired != api.DesiredRun || a.Phase != api.PhaseRunning || a.Health != api.HealthHealthy {
				continue
			}
			healthy++
			answer, err := http.Get(fmt.Sprintf("http://%s:%d/healthz", a.NodeAddress, a.Ports[0].Host))
			if err != nil && time.Since(listed) > time.Second && f.stopping(a) {
				continue // this process stalled for longer than the shutdown_delay
			}
			if err != nil {
				f.t.Errorf("no response from %s (%s): %v", a.Name, a.ID, err)
				continue
			}
			answer.Body.Close()
			if answer.StatusCode != http.StatusOK {
				f.t.Errorf("%s (%s) answered %s", a.Name, a.ID, answer.Status)
			}
			made++
		}
		if healthy < 2 {
			f.t.Errorf("only %d instances are healthy", healthy)
		}
	}
	return made
}

// stopping reports whether the servers have told an instance to stop.
func (f *fleet) stopping(a *api.Allocation) bool {
	now, _, err := f.up().Allocation(f.t.Context(), a.ID, api.Query{})
	return err == nil && now.Desired == api.DesiredStop
}
