package cubetest

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"cube/api"
	"cube/internal/test/memnet"
)

// TestAutoscaling runs a task whose instances always use 84% of their CPU, so that it grows until it reaches its quota.
func TestAutoscaling(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		c := New(t, 1, 1)
		c.NodesReady(1, time.Minute)
		c.limitShop(5)
		ctx, client := t.Context(), c.Leader().API()
		source := func(revision string) string {
			return shopTask("web", "count = 3", "config { use_cpu = 84 }", "meta { revision = "+revision+" }",
				"scale {", "min = 2", "max = 9", `cpu = "60%"`, "}")
		}
		wantJob := func(when string, version uint64, count int) *api.JobStatus {
			t.Helper()
			status, _, err := client.Job(ctx, "shop:web", api.Query{})
			if err != nil {
				t.Fatal(err)
			}
			if j := status.Job; j.Version != version || j.Tasks[0].Count != count {
				t.Fatalf("%s: version %d with count %d, want %d with %d", when, j.Version, j.Tasks[0].Count, version,
					count)
			}
			return status
		}

		plan, err := client.PlanJobs(ctx, api.Submission{Source: source("1")})
		if want := "web can scale up to 9 instances, but the namespace's quota only has room for 5"; err != nil ||
			!slices.Equal(plan.Jobs[0].Tasks[0].Obstacles, []string{want}) {
			t.Fatalf("plan: %+v, %v", plan, err)
		}
		c.Submit(source("1"))
		time.Sleep(100 * time.Second)
		wantJob("a minute to warm up and 45 seconds to observe", 1, 3)
		time.Sleep(30 * time.Second)
		c.Runs("shop:web", 5, time.Minute)
		events, _, err := client.JobTimeline(ctx, "shop:web", api.Query{})
		if err != nil || !slices.ContainsFunc(events, func(e *api.EventView) bool {
			return e.Text == "scaled web from 3 to 5: CPU at 84% of reserved for 45s (target 60%)"
		}) {
			t.Errorf("timeline: %+v, %v", events, err)
		}

		time.Sleep(4 * time.Minute)
		c.blockedBy("shop:web", "not enough quota")
		c.Runs("shop:web", 5, time.Minute)
		if got := wantJob("at the quota", 1, 7).Autoscaling[0]; got.Policy != "2 to 9 instances, CPU target 60%" ||
			got.Decision != "kept the count at 7: CPU at 84% of reserved (target 60%)" {
			t.Errorf("status: %+v", got)
		}

		_, err = client.ScaleJob(ctx, "shop:web", api.ScaleRequest{Count: 10}, api.WriteMeta{})
		if api.CodeOf(err) != api.CodeConflict || !strings.Contains(err.Error(), "between 2 and 9") {
			t.Errorf("scaling beyond the maximum: %v", err)
		}
		_, err = client.ScaleJob(ctx, "shop:web", api.ScaleRequest{Count: 4}, api.WriteMeta{})
		if err != nil {
			t.Fatal(err)
		}
		plan, err = client.PlanJobs(ctx, api.Submission{Source: source("1")})
		if err != nil || plan.Changes() {
			t.Errorf("plan of the unchanged file: %+v, %v", plan, err)
		}
		c.Submit(source("1"))
		wantJob("after submitting the unchanged file", 1, 4)
		c.Submit(source("2"))
		wantJob("after an update", 2, 4)
		c.Eventually("the deployment succeeds", time.Minute, func(ctx context.Context) error {
			if d := wantJob("during the deployment", 2, 4).Deployment; d.Status != api.DeploymentSuccessful {
				return fmt.Errorf("the deployment is %s", d.Status)
			}
			return nil
		})
		_, err = client.ScaleJob(ctx, "shop:web", api.ScaleRequest{Count: 2}, api.WriteMeta{})
		if err != nil {
			t.Fatal(err)
		}
		_, err = client.RevertJob(ctx, "shop:web", api.RevertRequest{}, api.WriteMeta{})
		if err != nil {
			t.Fatal(err)
		}
		wantJob("after a revert", 3, 2)
		c.Submit(strings.Replace(source("1"), "min = 2", "min = 3", 1))
		wantJob("after raising the minimum", 4, 3)
	})
}
