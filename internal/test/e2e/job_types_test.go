//go:build integration

package e2e

import (
	"fmt"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"cube/api"
	"cube/internal/test/hello/helloimage"
	"cube/internal/test/waittest"
)

const everywhere = `
job %q {
  type = %q
  task "agent" {
    image = "` + helloimage.Tag + `"
    args  = [%s]
    kill_timeout = "1s"
    resources {
      cpu    = 0.05
      memory = 32
    }
    update {
      min_healthy_time = "0s"
    }
  }
}
`

// TestOnEveryNode runs a system and a sysbatch job. Each must have one instance per node, including a node that becomes
// eligible later.
func TestOnEveryNode(t *testing.T) {
	if onOwnMachine(t) {
		return
	}
	f := newFleet(t)
	eligible := func(on bool) {
		t.Helper()
		f.does("node", "eligibility", map[bool]string{true: "-enable", false: "-disable"}[on], "n3")
	}
	eligible(false)
	f.says(0, "2 of 2 instances running", "task", "run",
		write(t, "logs.hcl", fmt.Sprintf(everywhere, "logs", "system", "")))
	before := f.agree("logs", 2, 100*time.Second)
	eligible(true)
	if now := f.agree("logs", 3, 100*time.Second); shared(before, now) != 2 || len(nodesOf(now)) != 3 {
		t.Errorf("want a third instance; containers changed from %v to %v", before, now)
	}

	// An ineligible node keeps its instances, but they are not updated.
	eligible(false)
	before = f.agree("logs", 3, 100*time.Second)
	f.says(1, "agent: 1 unchanged, 2 replaced", "task", "plan",
		write(t, "logs.hcl", fmt.Sprintf(everywhere, "logs", "system", `"-lines", "2"`)))
	f.says(0, "2 of 2 instances running", "task", "run",
		write(t, "logs.hcl", fmt.Sprintf(everywhere, "logs", "system", `"-lines", "2"`)))
	if now := f.agree("logs", 3, 100*time.Second); shared(before, now) != 1 {
		t.Errorf("want two instances replaced; containers changed from %v to %v", before, now)
	}
	out := f.says(0, "Nodes for agent (runs on 3 nodes)", "task", "explain", "logs")
	if !strings.Contains(out, "already has an instance") {
		t.Errorf("task explain does not show which nodes have an instance:\n%s", out)
	}
	f.says(1, "one instance on every node", "task", "scale", "logs", "5")
	f.does("task", "stop", "-purge", "logs")

	// A sysbatch job runs once on each node, and later on the third.
	f.says(0, "complete", "task", "run",
		write(t, "sweep.hcl", fmt.Sprintf(everywhere, "sweep", "sysbatch", `"-exit-after", "100ms"`)))
	eligible(true)
	waittest.Eventually(f.t, "the job has run on each node", 100*time.Second, func() error {
		allocs, _, err := f.up().JobAllocations(t.Context(), "sweep", api.Query{})
		var nodes []string
		for _, a := range allocs {
			if a.Phase == api.PhaseComplete {
				nodes = append(nodes, a.NodeName)
			}
		}
		slices.Sort(nodes)
		if err == nil && !slices.Equal(nodes, []string{"n1", "n2", "n3"}) {
			err = fmt.Errorf("it has completed on %v", nodes)
		}
		return err
	})
	if out := f.says(0, "complete", "task", "status", "sweep"); !strings.Contains(out, "3/3") {
		t.Errorf("task status does not show the number of completed instances:\n%s", out)
	}
}

// TestMaxRunDuration checks that an instance is killed when it exceeds its max_run_duration, and is only restarted if
// its restart policy allows it.
func TestMaxRunDuration(t *testing.T) {
	if onOwnMachine(t) {
		return
	}
	f := newAlone(t, "127.0.9.61")
	const file = `
task "web" {
  type  = "batch"
  image = %q
  args  = ["-ignore-term"]
  max_run_duration = "1s"
  kill_timeout     = "500ms"
  %s
}
`
	run := func(policy, want string, restarts int) {
		t.Helper()
		f.says(2, want, "task", "run", write(t, "web.hcl", fmt.Sprintf(file, helloimage.Tag, policy)))
		if a := f.instance("web[0]"); a.Phase != api.PhaseFailed || a.Restarts != restarts {
			t.Errorf("instance: %+v", a)
		}
		if running := f.running(); len(running) > 0 {
			t.Errorf("%d containers are still running", len(running))
		}
	}
	run("", "web[0]: exceeded max_run_duration (1s)", 0)
	run(`restart {
    attempts = 1
    delay    = "100ms"
    mode     = "fail"
  }`, "web[0]: exceeded max_run_duration (1s); failed 2 times in 24h, giving up", 1)
}

// leapDay returns the date of a future February 29, where 0 is the next one.
func leapDay(n int) string {
	year := time.Now().Year() / 4 * 4
	if time.Now().After(time.Date(year, time.February, 29, 2, 30, 0, 0, time.UTC)) {
		year += 4
	}
	return fmt.Sprintf("%d-02-29", year+4*n)
}

// TestPeriodicJob registers a periodic job. The job must not run immediately, and its status must show the next launch
// times. These must still be correct after a change and after a server restart. Invalid times must be rejected.
func TestPeriodicJob(t *testing.T) {
	if onOwnMachine(t) {
		return
	}
	f := newAlone(t, "127.0.0.1")
	nightly := func(cron string) string {
		return write(t, "backup.hcl", fmt.Sprintf(`
task "backup" {
  type  = "batch"
  image = %q
  periodic {
    crons     = [%q]
    time_zone = "Europe/Berlin"
  }
}
`, helloimage.Tag, cron))
	}
	f.says(1, `First run: `, "task", "plan", nightly("30 2 29 2 *"))
	f.says(0, "Next run at "+leapDay(0)+" 02:30 CET", "task", "run", nightly("30 2 29 2 *"))
	f.says(0, leapDay(1)+" 02:30 CET", "task", "status", "-verbose", "backup")
	f.says(0, `waiting`, "task", "status")
	f.says(1, `crons: ["30 2 29 2 *"] => ["30 2 1 7 *"]`, "task", "plan", nightly("30 2 1 7 *"))
	f.says(0, `-07-01 02:30 CEST`, "task", "run", nightly("30 2 1 7 *"))
	f.servers[0].end(t, syscall.SIGKILL)
	f.servers[0].start(t)
	waittest.Eventually(f.t, "the job is waiting for its next launch", generous, func() error {
		status, _, err := f.up().Job(t.Context(), "backup", api.Query{})
		if err == nil &&
			(status.Summary.Status != api.JobWaiting || len(status.Launches.Next) != 3 || status.Job.Version != 2) {
			err = fmt.Errorf("%+v with %+v", status.Summary, status.Launches)
		}
		return err
	})
	f.says(1, `"0 0 30 2 *" does not match any date`, "task", "run", nightly("0 0 30 2 *"))
	f.says(1, `cannot be converted to or from a periodic`, "task", "run",
		write(t, "plain.hcl", fmt.Sprintf("task \"backup\" {\n  type  = \"batch\"\n  image = %q\n}\n", helloimage.Tag)))
	if running := f.containers(); len(running) > 0 {
		t.Errorf("want no containers, got %v", running)
	}
	f.says(0, "", "task", "stop", "-purge", "backup")
}
