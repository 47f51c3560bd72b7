package cubetest

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"cube/api"
	"cube/api/wording"
	"cube/internal/test/memnet"
	"cube/internal/test/tier"
)

const crashing = `
task "web" {
  driver = "fake"
  config {
    run_for   = "1s"
    exit_code = 3
  }
  restart {
    attempts = 1
    mode     = "fail"
  }
  reschedule {
    delay          = "1m"
    delay_function = "constant"
  }
}
`

// TestReschedule checks that a failed instance is rescheduled after its delay, on a node where it has not failed yet,
// even if the leader changes.
func TestReschedule(t *testing.T) {
	tier.Slow(t)
	memnet.Bubble(t, func(t *testing.T) {
		c := New(t, 3, 3)
		c.NodesReady(3, 30*time.Second)
		c.Submit(crashing)
		var visited []string
		for round := range 3 {
			var failed *api.Allocation
			var eval *api.Evaluation
			c.Eventually(fmt.Sprintf("instance %d has failed and the next one is waiting", round+1), time.Minute,
				func(ctx context.Context) error {
					status, _, err := c.Up().Job(ctx, "web", api.Query{})
					if err != nil {
						return err
					}
					allocs, _, err := c.Up().JobAllocations(ctx, "web", api.Query{})
					if err != nil {
						return err
					}
					slices.SortFunc(allocs,
						func(a, b *api.Allocation) int { return int(a.CreateIndex) - int(b.CreateIndex) })
					eval = status.Evaluation
					waiting := eval != nil && eval.Status == api.EvalWaiting
					if len(allocs) != round+1 || !waiting {
						return fmt.Errorf("%d instances, evaluation %+v", len(allocs), eval)
					}
					failed = allocs[round]
					return nil
				})
			if failed.Phase != api.PhaseFailed || failed.Message != "exit code 3; failed 2 times in 10m, giving up" {
				t.Errorf("phase %v: %q", failed.Phase, failed.Message)
			}
			if slices.Contains(visited, failed.NodeName) {
				t.Errorf("rescheduled on %s again, after %v", failed.NodeName, visited)
			}
			visited = append(visited, failed.NodeName)
			if delay := eval.WakeAt.Sub(failed.ModifiedAt); delay < 59*time.Second || delay > 61*time.Second {
				t.Errorf("the delay is %s", delay)
			}
			want := fmt.Sprintf("web: 1 of 1 instance not placed: web[0] failed: rescheduling in %s (attempt %d)",
				10*time.Second, round+1)
			lines := wording.Explanation(&eval.Explanations[0], eval.WakeAt.Add(-10*time.Second))
			if !slices.Equal(lines, []string{want}) {
				t.Errorf("explanation %q, want %q", lines, want)
			}
			leader := c.Leader()
			leader.Crash() // the delay must not depend on the leader's in-memory state
			c.Leader()     // wait for the next leader
			leader.Return()
			time.Sleep(time.Until(eval.WakeAt) - 2*time.Second)
			allocs, _, err := c.Up().JobAllocations(t.Context(), "web", api.Query{})
			if err != nil || len(allocs) != round+1 {
				t.Fatalf("%d instances before the end of the delay (%v)", len(allocs), err)
			}
			c.Eventually("the next instance is placed", 3*time.Second, func(ctx context.Context) error {
				allocs, _, err := c.Up().JobAllocations(ctx, "web", api.Query{})
				if err == nil && len(allocs) <= round+1 {
					err = fmt.Errorf("%d instances", len(allocs))
				}
				return err
			})
		}
		t.Logf("nodes: %s", strings.Join(visited, ", "))
	})
}
