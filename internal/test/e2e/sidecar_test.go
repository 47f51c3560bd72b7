//go:build integration

package e2e

import (
	"fmt"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"cube/api"
	"cube/internal/test/hello/helloimage"
	"cube/internal/test/waittest"
)

const partedTask = `
task "web" {
  image = "%[1]s"
  args  = ["-listen", ":8080"]
  port "http" {
    to = 8080
  }
  resources {
    cpu    = 0.05
    memory = 32
  }
  prestart "migrate" {
    image = "%[1]s"
    args  = [%[2]s]
  }
  sidecar "probe" {
    image = "%[1]s"
    args  = ["-listen", "none", "-get", "http://127.0.0.1:8080/healthz"]
  }
  poststop "tidy" {
    image = "%[1]s"
    args  = ["-listen", "none", "-lines", "2", "-exit-after", "0s"]
  }
  restart {
    attempts = 1
    mode     = "fail"
    delay    = "100ms"
  }
  update {
    min_healthy_time = "500ms"
  }
}
`

// TestSidecars runs hooks and a sidecar with an instance, and kills the agent in each phase.
func TestSidecars(t *testing.T) {
	if onOwnMachine(t) {
		return
	}
	f := newAlone(t, "127.0.9.81")
	file := func(migrate string) string {
		return write(t, "web.hcl", fmt.Sprintf(partedTask, helloimage.Tag, migrate))
	}
	crash := func() {
		f.servers[0].end(t, syscall.SIGKILL)
		f.servers[0].start(t)
		waittest.Eventually(f.t, "the node is ready", generous, func() error { return f.nodesReady(1) })
	}

	// Kill the agent while the prestart hook is running. The hook must run only once.
	f.does("task", "run", "-detach", file(`"-listen", ":8081", "-lines", "1"`))
	waittest.Eventually(f.t, "only the prestart hook is running", 100*time.Second, func() error { return f.parts("migrate") })
	f.comesToSay(20*time.Second, "preparing", "task", "status", "web")
	crash()
	// Tell the hook to exit. That may kill this command too, so ignore its result.
	for _, hook := range f.running() {
		_ = exec.Command("docker", "exec", hook.ID, "/hello", "-listen", "none", "-exit-after", "0s",
			"-get", "http://127.0.0.1:8081/exit").Run()
	}
	waittest.Eventually(f.t, "the instance and its sidecar are running", generous,
		func() error { return f.parts("", "probe") })
	if out := f.says(0, "", "task", "logs", "-part", "migrate", "-stdout", "web"); strings.Count(out, "out 1") != 1 {
		t.Errorf("the prestart hook did not run exactly once:\n%s", out)
	}
	// The sidecar can reach the main container at 127.0.0.1.
	f.comesToSay(100*time.Second, "web[0] | ok", "task", "logs", "-part", "probe", "web")

	// Kill the agent while the instance is running. The containers must keep running.
	before := f.running()
	crash()
	f.health("web[0]", api.HealthHealthy, 0)
	if now := f.running(); !slices.Equal(before, now) {
		t.Errorf("an agent crash changed the containers from %v to %v", before, now)
	}
	id := f.instance("web[0]").ID
	if held := f.instance("web[0]").Resources; held.Memory != 32+api.DefaultMemory {
		t.Errorf("resources: %+v, want those of the main container and the sidecar", held)
	}
	if code, out := f.cube("alloc", "status", id); code != 0 ||
		!regexp.MustCompile(`(?m)^migrate +prestart +complete +0 .*exit code 0`).MatchString(out) ||
		!regexp.MustCompile(`(?m)^probe +sidecar +running`).MatchString(out) ||
		!regexp.MustCompile(`(?m)^tidy +poststop +waiting`).MatchString(out) {
		t.Errorf("alloc status exited with %d:\n%s", code, out)
	}
	f.says(7, "hello from web[0] on ", "task", "exec", "-part", "probe", "web", "--", "/hello", "-listen", "none",
		"-get", "http://127.0.0.1:8080/", "-exit-after", "0s", "-exit-code", "7")

	// A killed sidecar is restarted on its own.
	for _, c := range before {
		if docker(t, "inspect", "-f", `{{index .Config.Labels "cube.part"}}`, c.ID) == "probe\n" {
			docker(t, "kill", c.ID)
		}
	}
	waittest.Eventually(f.t, "the sidecar is running again", 100*time.Second, func() error {
		if now := f.running(); shared(before, now) != 1 {
			return fmt.Errorf("containers are now %v, previously %v", now, before)
		}
		return f.parts("", "probe")
	})

	// The poststop hook runs after all others have ended.
	f.says(0, "", "task", "stop", "web")
	if out := f.says(0, "", "logs", "-part", "tidy", "-stdout", "-alloc", id); strings.Count(out, "out ") != 2 {
		t.Errorf("the poststop hook did not run exactly once:\n%s", out)
	}
	waittest.Eventually(f.t, "all containers have ended", 100*time.Second, func() error { return f.parts() })

	// If the prestart hook fails, nothing else starts, and its output shows why.
	code, out := f.cube("task", "run", file(`"-listen", "none", "-lines", "1", "-exit-after", "0s", "-exit-code", "3"`))
	if code != 2 || !strings.Contains(out, "prestart migrate: exit code 3") ||
		!strings.Contains(out, "migrate of web[0]") || !strings.Contains(out, "err 1") {
		t.Errorf("with a failing prestart hook, task run exited with %d:\n%s", code, out)
	}
	if a := f.instance("web[0]"); !a.StartedAt.IsZero() || a.Restarts == 0 {
		t.Errorf("the main container was started, or the hook was not retried: %+v", a)
	}
	waittest.Eventually(f.t, "all containers have been removed", 100*time.Second, func() error {
		if left := f.containers(); len(left) > 0 {
			return fmt.Errorf("leftover containers: %v", left)
		}
		return nil
	})
}

// parts returns an error unless exactly one container runs for each of the given parts. "" is the main container.
func (f *fleet) parts(want ...string) error {
	f.t.Helper()
	var have []string
	for line := range strings.Lines(docker(f.t, "ps", "--filter", "label=cube.cluster="+f.id, "--format",
		`part={{.Label "cube.part"}}`)) {
		have = append(have, strings.TrimPrefix(strings.TrimSpace(line), "part="))
	}
	slices.Sort(have)
	if !slices.Equal(have, want) {
		return fmt.Errorf("running parts: %q, want %q", have, want)
	}
	return nil
}
