//go:build integration

package e2e

import (
	"fmt"
	"testing"
	"time"

	"cube/api"
	"cube/internal/test/hello/helloimage"
	"cube/internal/test/waittest"
)

const crashingTask = `
task "web" {
  image = "%[1]s"
  args  = ["-listen", "none", "-exit-after", "100ms", "-exit-code", "3"]
  resources {
    cpu    = 0.05
    memory = 32
  }
  restart {
    attempts = 1
    delay    = "100ms"
    mode     = "fail"
  }
  reschedule {
    attempts       = 2
    delay          = "8s"
    delay_function = "constant"
  }
}
task "hog" {
  image = "%[1]s"
  args  = ["-listen", "none", "-memory", "64", "-lines", "1"]
  resources {
    cpu    = 0.05
    memory = 16
  }
  restart {
    delay = "20s"
  }
}
`

// TestReschedule runs an instance that crashes until its restarts and reschedules are used up, and one that exceeds its
// memory limit. The delays are long, because the status only shows some of the messages during a delay.
func TestReschedule(t *testing.T) {
	if onOwnMachine(t) {
		return
	}
	f := newAlone(t, "127.0.9.22")
	f.join("n2", "127.0.9.23")
	f.does("task", "run", "-detach", write(t, "web.hcl", fmt.Sprintf(crashingTask, helloimage.Tag)))

	f.comesToSay(generous, "web[0]: exit code 3; failed 2 times in 10m, giving up", "task", "status", "web")
	first := f.instance("web[0]")
	f.comesToSay(generous, "web: 1 of 1 instance not placed: web[0] failed: rescheduling in ", "task", "status", "web")
	f.comesToSay(generous, "(attempt 1 of 2)", "task", "explain", "web")
	waittest.Eventually(f.t, "the instance runs on the other node", generous, func() error {
		if now := f.instance("web[0]"); now.ID == first.ID || now.NodeID == first.NodeID || now.Replaces != first.ID {
			return fmt.Errorf("%s on %s replaces %q", now.ID, now.NodeName, now.Replaces)
		}
		return nil
	})
	f.comesToSay(generous, "web[0] failed and will not be rescheduled: it has no tries left",
		"task", "status", "web")
	if allocs, _, err := f.up().JobAllocations(t.Context(), "web", api.Query{}); err != nil || len(allocs) != 3 {
		t.Errorf("%d instances were placed (%v), want 3", len(allocs), err)
	}

	docker(t, "kill", "--signal", "USR1", f.agree("hog", 1, 100*time.Second)[0].ID)
	f.comesToSay(generous, "hog[0]: out of memory (limit 16 MiB); restart 1 in 20s", "task", "status", "hog")
	allocs, _, err := f.up().JobAllocations(t.Context(), "hog", api.Query{})
	if err != nil || len(allocs) != 1 {
		t.Fatalf("%d instances of hog (%v)", len(allocs), err)
	}
	f.comesToSay(generous, "exit code 137 (SIGKILL), out of memory", "alloc", "status", allocs[0].ID)
}
