//go:build integration

package e2e

import (
	"errors"
	"fmt"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"cube/api"
	"cube/internal/test/hello/helloimage"
	"cube/internal/test/waittest"
)

const checkedTask = `
task "web" {
  count = 3
  image = "%s"
  args  = [%s]
  port "http" {}
  resources {
    cpu    = 0.05
    memory = 32
  }
  check "up" {
    type                     = "http"
    path                     = "/healthz"
    interval                 = "1s"
    start_period             = "2s"
    failures_before_critical = 2
    %s
  }
  update {
    min_healthy_time = "1s"
    auto_revert      = false
    max_parallel     = 1
  }
}
`

// TestHealth covers an instance that becomes unhealthy and recovers, an instance that is restarted by its check, and
// versions that never become healthy.
func TestHealth(t *testing.T) {
	if onOwnMachine(t) {
		return
	}
	f := newAlone(t, "127.0.9.5")
	file := func(args, more string) string {
		return write(t, "web.hcl", fmt.Sprintf(checkedTask, helloimage.Tag, args, more))
	}

	f.says(0, "3 of 3 instances healthy", "task", "run", file("", ""))
	before := f.agree("web", 3, 100*time.Second)

	// An unhealthy instance is reported, but not restarted.
	f.tell(f.instance("web[1]"), 503)
	f.health("web[1]", api.HealthUnhealthy, 0)
	status := f.says(0, "web[1]: check up: 503 Service Unavailable: unhealthy on request", "task", "status", "web")
	if !strings.Contains(status, "unhealthy") {
		t.Errorf("task status does not show that it is unhealthy:\n%s", status)
	}
	unhealthy := regexp.MustCompile(`(?m)^up +http +1s +unhealthy +503 Service Unavailable: unhealthy on request$`)
	if code, out := f.cube("alloc", "status", f.instance("web[1]").ID); code != 0 || !unhealthy.MatchString(out) {
		t.Errorf("alloc status exited with %d:\n%s", code, out)
	}
	f.tell(f.instance("web[1]"), 200)
	f.health("web[1]", api.HealthHealthy, 0)

	// Changing checks does not restart anything. With restart_after, only the unhealthy instance is restarted.
	f.does("task", "run", file("", "restart_after = 4"))
	if now := f.agree("web", 3, 100*time.Second); !slices.Equal(now, before) {
		t.Errorf("changing checks changed the containers from %v to %v", before, now)
	}
	f.tell(f.instance("web[0]"), 503)
	f.health("web[0]", api.HealthHealthy, 1)
	if now := f.agree("web", 3, 100*time.Second); shared(before, now) != 2 {
		t.Errorf("want only one container restarted; containers changed from %v to %v", before, now)
	}

	// Without a timeout, the command would wait for healthy_deadline, because the version might only be slow to start.
	f.oneSlotFalls("a version that answers 503", file(`"-health", "503"`, ""), "check up: 503", 2, "-timeout=20s")
	// A busy engine reports exits late, so the crash must happen well before min_healthy_time.
	crashing := fmt.Sprintf(checkedTask, helloimage.Tag, `"-exit-after", "500ms", "-exit-code", "3"`, "")
	crashing = strings.Replace(crashing, `min_healthy_time = "1s"`, `min_healthy_time = "5s"`, 1)
	f.oneSlotFalls("a version that dies after it has started", write(t, "web.hcl", crashing), "exit code 3", 2)

	f.says(0, "3 of 3 instances healthy", "task", "run", file(`"-lines", "1"`, ""))
}

// oneSlotFalls submits a version that never becomes healthy. Only web[0] may be affected.
func (f *fleet) oneSlotFalls(what, file, says string, code int, flags ...string) {
	f.t.Helper()
	others := func() (ids []string) {
		for _, name := range []string{"web[1]", "web[2]"} {
			a := f.instance(name)
			if a.Phase != api.PhaseRunning || a.Health != api.HealthHealthy {
				f.t.Errorf("%s: %s is %v and %v", what, name, a.Phase, a.Health)
			}
			ids = append(ids, a.ID)
		}
		return ids
	}
	before := others()
	out := f.says(code, says, slices.Concat([]string{"task", "run"}, flags, []string{file})...)
	if !regexp.MustCompile(`0 of 3 instances (of this version are )?healthy`).MatchString(out) {
		f.t.Errorf("%s: task run does not say how many instances are healthy:\n%s", what, out)
	}
	if now := others(); !slices.Equal(now, before) {
		f.t.Errorf("%s: the other instances changed from %v to %v", what, before, now)
	}
}

// instance returns the newest allocation with the given name, and stops the test if there is none.
func (f *fleet) instance(name string) *api.Allocation {
	f.t.Helper()
	a := f.newest(name)
	if a == nil {
		f.t.Fatalf("no allocation %s", name)
	}
	return a
}

// newest returns the newest allocation with the given name, or nil if there is none.
func (f *fleet) newest(name string) *api.Allocation {
	f.t.Helper()
	allocs, _, err := f.up().JobAllocations(f.t.Context(), "web", api.Query{})
	if err != nil {
		f.t.Fatal(err)
	}
	var newest *api.Allocation
	for _, a := range allocs {
		if a.Name == name && (newest == nil || a.CreateIndex > newest.CreateIndex) {
			newest = a
		}
	}
	return newest
}

// tell changes the status of an instance's /healthz.
func (f *fleet) tell(a *api.Allocation, status int) {
	f.t.Helper()
	url := fmt.Sprintf("http://%s:%d/healthz?status=%d", a.NodeAddress, a.Ports[0].Host, status)
	answer, err := http.Post(url, "", nil)
	if err != nil {
		f.t.Fatal(err)
	}
	defer answer.Body.Close()
	if answer.StatusCode != http.StatusOK {
		f.t.Fatalf("%s answered %s", url, answer.Status)
	}
}

// health waits until an instance has the given health and number of restarts.
func (f *fleet) health(name string, want api.HealthStatus, restarts int) {
	f.t.Helper()
	waittest.Eventually(f.t, fmt.Sprintf("%s is %s after %d restarts", name, want, restarts), generous, func() error {
		a := f.newest(name)
		if a == nil {
			return errors.New("not placed yet")
		}
		if a.Health != want || a.Restarts != restarts {
			return fmt.Errorf("%v and %v after %d restarts: %s", a.Phase, a.Health, a.Restarts, a.Message)
		}
		return nil
	})
}

// shared returns the number of containers that are in both lists and were not restarted.
func shared(a, b []container) (n int) {
	for _, c := range a {
		if slices.Contains(b, c) {
			n++
		}
	}
	return n
}
