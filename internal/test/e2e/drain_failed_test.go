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

const halfRolledTask = `
task "web" {
  count = 3
  image = "%s"
  args  = ["-listen", "none", %s]
  resources {
    cpu    = 0.05
    memory = 16
  }
  restart {
    attempts = 0
    mode     = "fail"
  }
  reschedule {
    attempts = 0
  }
  update {
    min_healthy_time  = "5s"
    healthy_deadline  = "1m"
    progress_deadline = "2m"
  }
  migrate {
    max_parallel = 3
  }
}
`

// TestDrainAfterFailedDeployment drains a node that runs a job whose deployment failed halfway. The old instances must
// keep their version when they move. The failed ones must not block the drain.
func TestDrainAfterFailedDeployment(t *testing.T) {
	if onOwnMachine(t) {
		return
	}
	f := newAlone(t, "127.0.9.14")
	file := func(args string) string {
		return write(t, "web.hcl", fmt.Sprintf(halfRolledTask, helloimage.Tag, args))
	}
	f.does("task", "run", file(""))
	f.agree("web", 3, 100*time.Second)
	f.says(2, "", "task", "run", file(`"-exit-after", "0s", "-exit-code", "4"`))
	f.deployed(2, api.DeploymentFailed)

	f.join("n2", "127.0.9.15")
	f.does("node", "drain", "-detach", "-deadline", "10m", "n1")
	waittest.Eventually(f.t, "the drain is complete", generous, func() error {
		s, _, err := f.up().NodeDrain(t.Context(), "n1", api.Query{})
		if err != nil {
			return err
		}
		if s.Drain == nil || s.Drain.Stage != api.DrainComplete {
			_, why := f.cube("task", "explain", "web")
			_, evals := f.cube("task", "explain", "-evals", "-json")
			return fmt.Errorf("%q\n%s\n%s", s.Lines(), why, evals)
		}
		return nil
	})
	for _, c := range f.agree("web", 3, 100*time.Second) {
		if c.Node != f.nodeID("n2") {
			t.Errorf("%s runs on %s", c.Alloc, c.Node)
		}
	}
}
