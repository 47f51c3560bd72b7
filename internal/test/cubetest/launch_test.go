package cubetest

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"cube/api"
	"cube/client/driver"
	"cube/internal/test/memnet"
	"cube/internal/test/tier"
)

// TestPeriodicJob kills the leader shortly before a launch time. The next leader must launch the job, and only once.
func TestPeriodicJob(t *testing.T) {
	tier.Slow(t)
	memnet.Bubble(t, func(t *testing.T) {
		c := New(t, 3, 2)
		c.NodesReady(2, 30*time.Second)
		c.Submit(`
task "backup" {
  type   = "batch"
  driver = "fake"
  periodic {
    crons = ["*/2 * * * *"]
  }
  config {
    run_for = "30s"
  }
}
`)
		launched := func(want int) func(context.Context) error {
			return func(ctx context.Context) error {
				status, _, err := c.Up().Job(ctx, "backup", api.Query{})
				if err != nil {
					return err
				}
				if status.Summary.Status != api.JobWaiting || status.Launches == nil || len(status.Launches.Next) != 3 {
					return fmt.Errorf("status %+v, %+v", status.Summary, status.Launches)
				}
				names := map[string]bool{}
				for _, child := range status.Launches.Children {
					if child.Status != api.JobComplete || !strings.HasPrefix(child.Name, "backup-") {
						return fmt.Errorf("%s is %s", child.Name, child.Status)
					}
					names[child.Name] = true
				}
				if len(names) != want || len(status.Launches.Children) != want {
					return fmt.Errorf("%d launches, want %d", len(names), want)
				}
				return nil
			}
		}
		c.Eventually("two jobs have been launched and are complete", 6*time.Minute, launched(2))
		status, _, err := c.Up().Job(t.Context(), "backup", api.Query{})
		if err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Until(status.Launches.Next[0]) - 200*time.Millisecond)
		c.Leader().Crash()
		c.Eventually("the next leader launches the third job once", 2*time.Minute, launched(3))
		c.Eventually("it launches the fourth job", 3*time.Minute, launched(4))
	})
}

// TestDispatchOnce repeats dispatch requests with the same request ID while leaders crash. Each ID must launch exactly
// one job, and every repeat must return the same job name.
func TestDispatchOnce(t *testing.T) {
	tier.Slow(t)
	memnet.Bubble(t, func(t *testing.T) {
		c := New(t, 3, 2)
		c.NodesReady(2, 30*time.Second)
		c.Submit(`
task "resize" {
  type   = "batch"
  driver = "fake"
  parameterized {
    meta_required = ["size"]
  }
  config {
    run_for = "5s"
  }
}
`)
		const requests = 10             // the number of requests that Cube remembers
		answered := map[string]string{} // request ID to job name
		dispatch := func(id string) {
			t.Helper()
			c.Eventually("dispatch "+id, time.Minute, func(ctx context.Context) error {
				r := api.DispatchRequest{ID: id, Meta: map[string]string{"size": id}, Payload: []byte(id)}
				got, err := c.Up().DispatchJob(ctx, "resize", r, api.WriteMeta{})
				if err != nil {
					return err
				}
				name := got.Jobs[0].Name
				if old := answered[id]; old != "" && old != name {
					t.Errorf("%s returned %s, then %s", id, old, name)
				}
				answered[id] = name
				return nil
			})
		}
		for n := range requests {
			var crash func()
			if n%4 == 1 {
				leader := c.Leader()
				leader.Crash()
				crash = leader.Return
			}
			dispatch(fmt.Sprint("photo-", n))
			dispatch(fmt.Sprint("photo-", n/2)) // repeats an earlier request
			if crash != nil {
				crash()
			}
		}
		c.Eventually("each job was launched once and is complete", 2*time.Minute, func(ctx context.Context) error {
			status, _, err := c.Up().Job(ctx, "resize", api.Query{})
			if err != nil {
				return err
			}
			if status.Launches.Counts[api.JobComplete] != requests || status.Launches.Total() != requests {
				return fmt.Errorf("counts: %v", status.Launches.Counts)
			}
			return nil
		})
		names := map[string]bool{}
		for _, name := range answered {
			names[name] = true
		}
		if len(names) != requests {
			t.Errorf("%d jobs for %d requests: %v", len(names), requests, answered)
		}
		for id, name := range answered {
			status, _, err := c.Up().Job(t.Context(), name, api.Query{})
			if err == nil &&
				(status.Job.Parent != "resize" || status.Job.Dispatched.Meta["size"] != id ||
					string(status.Job.Dispatched.Payload) != id) {
				t.Errorf("%s was dispatched as %+v", id, status.Job.Dispatched)
			}
		}
	})
}

func TestRunsThatFitNowhereBlockTheirSchedule(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		c := New(t, 1, 1)
		c.NodesReady(1, time.Minute)
		report := func(cpu string) {
			c.Submit(fakeTask("report", `type = "batch"`, `periodic { crons = ["* * * * *"] }`,
				`config { run_for = "1s" }`, "resources { cpu = "+cpu+" }"))
		}
		report("1000")
		c.shows("report", api.JobBlocked, "is still waiting for a node", 4*time.Minute)
		report("0.1")
		c.shows("report", api.JobWaiting, "", 2*time.Minute)
	})
}

func TestHeldRunsGetNewSecrets(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		c := oneOffs{New(t, 1, 1), "shop"}
		c.NodesReady(1, time.Minute)
		o := &operator{Cluster: c.Cluster}
		file := strings.Replace(shopWithOtherJobs, "periodic", "env = { T = secret(\"token\") }\nperiodic", 1)
		for i, exit := range []driver.Exit{{}, {Code: 1}} {
			o.stdin = "old"
			o.cube("secret set token")
			c.Submit(fmt.Sprintf(file, fmt.Sprint("shop:", i)))
			c.exit(c.step(uint64(i+1)), exit)
			o.pause(30)
		}
		o.stdin = "new"
		o.cube("secret set token")
		r, err := c.Up().DispatchJob(t.Context(), "invoices", api.DispatchRequest{}, api.WriteMeta{})
		c.must(r, err)
		run := oneOffs{c.Cluster, r.Jobs[0].Name}.await("it exists", func(*api.JobStatus) bool { return true }).Job
		if run.Tasks[0].Image != "shop:0" || run.SecretVersions()["token"] != 2 {
			t.Errorf("the run has %s and the secrets %v", run.Tasks[0].Image, run.SecretVersions())
		}
	})
}
