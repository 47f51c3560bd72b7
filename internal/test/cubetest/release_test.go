package cubetest

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"cube/api"
	"cube/client/driver"
	"cube/internal/test/memnet"
	"cube/internal/test/tier"
)

// shop returns a job with a database, a web task that has a release step, and a worker that waits for that task.
func shop(image string) string {
	return fmt.Sprintf(`
job "shop" {
  task "db" {
    driver = "fake"
  }
  task "web" {
    driver = "fake"
    image  = %[1]q
    count  = 2
    depends_on "db" {
      condition = "healthy"
    }
    release {
      args = ["migrate"]
    }
  }
  task "worker" {
    driver = "fake"
    image  = %[1]q
    depends_on "web" {}
  }
}`, image)
}

// withoutRevert lets a file's deployment stay failed if its release step fails.
func withoutRevert(file string) string {
	return strings.Replace(file, "release {", "update { auto_revert = false }\nrelease {", 1)
}

// oneOffs follows the one-off jobs of one job. Simulated programs run until the test ends them.
type oneOffs struct {
	*Cluster
	job string
}

func (c oneOffs) must(_ any, err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatal(err)
	}
}

// await waits until the job's status meets a condition.
func (c oneOffs) await(what string, met func(*api.JobStatus) bool) (status *api.JobStatus) {
	c.t.Helper()
	c.Eventually(what, 3*time.Minute, func(ctx context.Context) (err error) {
		status, _, err = c.Up().Job(ctx, c.job, api.Query{})
		if err == nil && !met(status) {
			err = fmt.Errorf("deployment %+v, releases %+v, evaluation %+v", status.Deployment, status.Releases,
				status.Evaluation)
		}
		return err
	})
	return status
}

func (c oneOffs) deployment(want api.DeploymentStatus, reason string) *api.JobStatus {
	c.t.Helper()
	return c.await(fmt.Sprintf("the deployment is %s: %s", want, reason), func(s *api.JobStatus) bool {
		return s.Deployment.Status == want && strings.Contains(s.Deployment.Reason, reason)
	})
}

// step waits until the release step for a version is running.
func (c oneOffs) step(version uint64) *api.Allocation {
	c.t.Helper()
	return c.await("the release step runs", func(s *api.JobStatus) bool {
		return len(s.Releases) == 1 && s.Releases[0].Version == version && s.Releases[0].Status == api.OneOffRunning
	}).Releases[0].Allocation
}

func (c oneOffs) node(a *api.Allocation) *Agent {
	return c.Clients[slices.IndexFunc(c.Clients, func(n *Agent) bool { return n.Name == a.NodeName })]
}

// containers returns the running containers of all engines whose job has the given prefix.
func (c oneOffs) containers(prefix string) (found []driver.Instance) {
	for _, n := range c.Clients {
		for _, owner := range n.Engine.Owners() {
			found = append(found, n.Engine.Instances(owner)...)
		}
	}
	return slices.DeleteFunc(found, func(i driver.Instance) bool {
		return !i.Running || !strings.HasPrefix(i.Job, prefix)
	})
}

// exit ends the only running container of the given one-off job.
func (c oneOffs) exit(a *api.Allocation, x driver.Exit) {
	c.t.Helper()
	found := c.containers(a.Job)
	if len(found) != 1 || !c.node(a).Engine.Kill(found[0].Handle.Key.Allocation, x) {
		c.t.Fatalf("%s has %d containers, want 1", a.Job, len(found))
	}
}

// runs waits until the task's running instances have exactly the given versions.
func (c oneOffs) runs(task string, versions ...uint64) (running []*api.Allocation) {
	c.t.Helper()
	c.await(fmt.Sprintf("%s runs versions %v", task, versions), func(s *api.JobStatus) bool {
		var got []uint64
		running = nil
		for _, a := range s.Allocations {
			if a.Task == task && !a.Phase.Terminal() {
				got, running = append(got, a.JobVersion), append(running, a)
			}
		}
		return slices.Equal(got, versions) && !slices.ContainsFunc(running, func(a *api.Allocation) bool {
			return a.Phase != api.PhaseRunning || a.Desired != api.DesiredRun
		})
	})
	return running
}

func (c oneOffs) steps(want int) {
	c.t.Helper()
	if got := c.containers(c.job + "-release-"); len(got) != want {
		c.t.Fatalf("%d release steps are running, want %d", len(got), want)
	}
}

func TestReleaseStep(t *testing.T) {
	tier.Slow(t)
	memnet.Bubble(t, func(t *testing.T) {
		c, ctx, w := oneOffs{New(t, 1, 2), "shop"}, t.Context(), api.WriteMeta{}
		c.NodesReady(2, 30*time.Second)
		c.Submit(shop("shop:1"))
		step := c.step(1)
		if db := c.runs("db", 1); db[0].Health != api.HealthHealthy {
			t.Error("the step started before its dependency was healthy")
		}
		time.Sleep(15 * time.Minute) // virtual time; longer than progress_deadline
		c.runs("web")
		c.runs("worker")
		c.exit(step, driver.Exit{})
		c.deployment(api.DeploymentSuccessful, "")

		// None of these runs the step. If one did, its deployment would wait for it forever.
		c.must(c.Up().RestartJob(ctx, "shop", api.RestartRequest{}, w))
		c.deployment(api.DeploymentSuccessful, "")
		c.Submit(strings.Replace(shop("shop:1"), "count  = 2", "count = 2\nenv = { A = 1 }", 1))
		c.deployment(api.DeploymentSuccessful, "")

		// The old version keeps serving while the step runs and after it has failed.
		c.Submit(withoutRevert(shop("shop:2")))
		step = c.step(4)
		c.must(c.Up().StopAllocation(ctx, c.runs("web", 3, 3)[0].ID, api.StopRequest{}, w))
		time.Sleep(time.Minute)
		c.runs("web", 3, 3)
		c.exit(step, driver.Exit{Code: 3})
		c.deployment(api.DeploymentFailed, "the release step of web failed")
		c.must(c.Up().ScaleJob(ctx, "shop", api.ScaleRequest{Task: "web", Count: 3}, w))
		c.runs("web", 3, 3, 3)
		c.runs("worker", 3)
		if _, err := c.Up().RestartJob(ctx, "shop", api.RestartRequest{}, w); api.CodeOf(err) != api.CodeConflict {
			t.Errorf("restarting an unreleased version: %v", err)
		}
		c.must(c.Up().ScaleJob(ctx, "shop", api.ScaleRequest{Task: "web", Count: 2}, w))
		c.steps(0)

		plan, err := c.Up().PlanJobs(ctx, api.Submission{Source: withoutRevert(shop("shop:2"))})
		if err != nil || !plan.Changes() || plan.Jobs[0].Tasks[1].Release == "" {
			t.Fatalf("the plan does not retry the step: %+v, %v", plan, err)
		}
		c.Submit(withoutRevert(shop("shop:2")))
		c.exit(c.step(5), driver.Exit{})
		c.deployment(api.DeploymentSuccessful, "")
		c.runs("worker", 5)

		c.must(c.Up().RevertJob(ctx, "shop", api.RevertRequest{}, w))
		c.deployment(api.DeploymentSuccessful, "")
		c.runs("web", 6, 6)
	})
}

// TestReleaseStepsNeverOverlap loses the leader, submits a newer version and cuts off the node while a step is running.
func TestReleaseStepsNeverOverlap(t *testing.T) {
	tier.Slow(t)
	memnet.Bubble(t, func(t *testing.T) {
		c := oneOffs{New(t, 3, 2), "web"}
		web := func(image string) string {
			return fmt.Sprintf("task \"web\" {\ndriver = \"fake\"\nimage = %q\n"+
				"release {\nargs = [\"migrate\"]\ntimeout = \"10m\"\n}\n}", image)
		}
		c.NodesReady(2, 30*time.Second)
		c.Submit(web("web:1"))
		first := c.step(1)
		c.Leader().Crash()
		c.Submit(web("web:2"))
		c.deployment(api.DeploymentRunning, "waiting for another release step")
		c.node(first).Crash()
		c.deployment(api.DeploymentRunning, "which is down")
		time.Sleep(30 * time.Minute) // virtual time; long enough for the step to count as lost
		c.deployment(api.DeploymentFailed, "cube node recover")
		c.Submit(web("web:2"))
		time.Sleep(time.Minute)
		c.steps(1)

		c.node(first).Return()
		second := c.step(3)
		c.steps(1)
		// A version with the same image and step profits from the step that is already running.
		c.Submit(strings.Replace(web("web:2"), "release {", "count = 2\nrelease {", 1))
		c.exit(second, driver.Exit{})
		c.deployment(api.DeploymentSuccessful, "")
		c.runs("web", 4, 4)
	})
}

func TestReleaseStepAndSecrets(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		c := oneOffs{New(t, 1, 1), "web"}
		web := func(image string) string {
			return fmt.Sprintf("task \"web\" {\ndriver = \"fake\"\nimage = %q\nenv = { A = secret(\"a\") }\n"+
				"release {\nargs = [\"migrate\"]\nenv = { B = secret(\"b\") }\n}\n}", image)
		}
		set := func(name, value string) {
			c.must(c.Up().SetSecret(t.Context(), name, []byte(value), api.WriteMeta{}))
		}
		c.NodesReady(1, 30*time.Second)
		set("a", "1")
		set("b", "1")
		c.Submit(web("web:1"))
		c.exit(c.step(1), driver.Exit{})
		c.deployment(api.DeploymentSuccessful, "")
		set("b", "2")
		c.runs("web", 2)
		c.deployment(api.DeploymentSuccessful, "")

		c.Submit(withoutRevert(web("web:2")))
		c.exit(c.step(3), driver.Exit{Code: 1})
		c.deployment(api.DeploymentFailed, "")
		set("a", "2")
		time.Sleep(time.Minute) // virtual time
		c.runs("web", 2)
		c.steps(0)
	})
}

func TestReleaseStepAndSingleWriter(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		c := oneOffs{New(t, 1, 2), "app"}
		app := func(image, volumes string) string {
			return fmt.Sprintf("task \"app\" {\ndriver = \"fake\"\nimage = %q\n"+
				"volume \"data\" { destination = \"/v\" }\nrelease {\nargs = [\"migrate\"]\nvolumes = [%s]\n}\n}",
				image, volumes)
		}
		c.NodesReady(2, 30*time.Second)
		volume := api.VolumeOrder{Name: "data", Node: c.Clients[1].Name}
		c.must(c.Up().CreateVolume(t.Context(), volume, api.WriteMeta{}))
		c.Submit(app("app:1", ""))
		c.exit(c.step(1), driver.Exit{})
		c.deployment(api.DeploymentSuccessful, "")

		c.Submit(withoutRevert(app("app:2", "")))
		step := c.step(2)
		if old := c.runs("app", 1); !step.Volumes[0].Reads() || step.NodeID != old[0].NodeID {
			t.Errorf("the step has %+v on %s, want to read the instance's volume", step.Volumes, step.NodeName)
		}
		c.exit(step, driver.Exit{Code: 1})
		c.deployment(api.DeploymentFailed, `add volumes = ["data"]`)

		// The instance isn't stopped for a step that can't be placed.
		c.Submit(strings.Replace(app("app:2", `"data"`), "release {", "release {\nresources { memory = 900000 }", 1))
		time.Sleep(time.Minute) // virtual time
		c.runs("app", 1)

		c.Submit(app("app:2", `"data"`))
		step = c.step(4)
		if step.Volumes[0].Reads() {
			t.Error("the step cannot write to a volume that it lists")
		}
		c.runs("app")
		c.exit(step, driver.Exit{Code: 1})
		c.deployment(api.DeploymentFailed, "")
		c.runs("app", 1)
	})
}

func TestTasksWithTheSameImageWaitForReleaseStep(t *testing.T) {
	tier.Slow(t)
	memnet.Bubble(t, func(t *testing.T) {
		c := oneOffs{New(t, 1, 1), "shop"}
		// All tasks have the same image, and the worker doesn't depend on anything.
		submit := func(image string) {
			c.Submit(strings.NewReplacer(`depends_on "web" {}`, "",
				`task "db" {`, fmt.Sprintf("task \"db\" {\nimage = %q", image)).Replace(withoutRevert(shop(image))))
		}
		c.NodesReady(1, 30*time.Second)
		submit("shop:1")
		step := c.step(1)
		c.runs("db", 1)
		c.runs("worker")
		c.exit(step, driver.Exit{})
		c.deployment(api.DeploymentSuccessful, "")

		submit("shop:2")
		step = c.step(2)
		c.runs("db", 2)
		c.must(c.Up().StopAllocation(t.Context(), c.runs("worker", 1)[0].ID, api.StopRequest{}, api.WriteMeta{}))
		time.Sleep(time.Minute) // virtual time
		c.runs("worker", 1)
		c.exit(step, driver.Exit{Code: 1})
		c.deployment(api.DeploymentFailed, "")

		submit("shop:2")
		step = c.step(3)
		time.Sleep(time.Minute)
		c.runs("worker", 1)
		c.exit(step, driver.Exit{})
		c.deployment(api.DeploymentSuccessful, "")
		c.runs("worker", 3)
	})
}

const shopWithOtherJobs = `
task "shop" {
  driver = "fake"
  image  = %[1]q
  release { args = ["migrate"] }
}
task "mailer" {
  driver = "fake"
  image  = %[1]q
}
task "agent" {
  type   = "system"
  driver = "fake"
  image  = %[1]q
}
task "import" {
  type   = "batch"
  driver = "fake"
  image  = %[1]q
}
task "invoices" {
  type   = "batch"
  driver = "fake"
  image  = %[1]q
  periodic {
    crons            = ["*/10 * * * *"]
    prohibit_overlap = false
  }
}`

func TestReleaseStepGuardsTheOtherJobsOfItsFile(t *testing.T) {
	tier.Slow(t)
	memnet.Bubble(t, func(t *testing.T) {
		c := oneOffs{New(t, 1, 2), "shop"}
		c.NodesReady(2, 30*time.Second)
		mailer := oneOffs{c.Cluster, "mailer"}
		othersRun := func(image string, versions ...uint64) {
			t.Helper()
			mailer.runs("mailer", versions...)
			oneOffs{c.Cluster, "import"}.runs("import", versions...)
			oneOffs{c.Cluster, "agent"}.runs("agent", slices.Repeat(versions, 2)...)
			got := ""
			r, err := c.Up().DispatchJob(t.Context(), "invoices", api.DispatchRequest{}, api.WriteMeta{})
			if err == nil {
				run := oneOffs{c.Cluster, r.Jobs[0].Name}.await("it exists", func(*api.JobStatus) bool { return true })
				got = run.Job.Tasks[0].Image
			}
			if got != image {
				t.Fatalf("the periodic job launched %q (%v), want %q", got, err, image)
			}
		}
		c.Submit(fmt.Sprintf(shopWithOtherJobs, "shop:1"))
		step := c.step(1)
		time.Sleep(15 * time.Minute) // virtual time; longer than progress_deadline
		othersRun("")
		if n := len(c.containers("invoices")); n > 0 {
			t.Errorf("the schedule started %d runs before the step", n)
		}
		c.exit(step, driver.Exit{})
		othersRun("shop:1", 1)
		c.deployment(api.DeploymentSuccessful, "")
		mailer.deployment(api.DeploymentSuccessful, "")

		c.Submit(withoutRevert(fmt.Sprintf(shopWithOtherJobs, "shop:2")))
		c.exit(c.step(2), driver.Exit{Code: 1})
		mailer.deployment(api.DeploymentFailed, "the release step of shop has not succeeded")
		for _, job := range []string{"mailer", "agent", "import", "invoices"} {
			oneOffs{c.Cluster, job}.await(job+" shows the failure", func(s *api.JobStatus) bool {
				return s.Summary.Status == api.JobUpdateFailed && s.Readiness.State == api.ReadinessFailed
			})
		}
		othersRun("shop:1", 1)

		c.Submit(fmt.Sprintf(shopWithOtherJobs, "shop:3"))
		c.exit(c.step(3), driver.Exit{})
		othersRun("shop:3", 3)

		// Retrying the step also retries what it has held up.
		file := withoutRevert(fmt.Sprintf(shopWithOtherJobs, "shop:4"))
		plan, err := c.Up().PlanJobs(t.Context(), api.Submission{Source: file})
		if !strings.Contains(fmt.Sprint(plan), "only runs after the release step of shop") {
			t.Errorf("the plan doesn't say that the periodic job waits: %+v, %v", plan, err)
		}
		c.Submit(file)
		c.exit(c.step(4), driver.Exit{Code: 1})
		mailer.deployment(api.DeploymentFailed, "")
		c.must(c.Up().ChangeDeployment(t.Context(), c.deployment(api.DeploymentFailed, "").Deployment.ID,
			api.DeploymentAction{Action: api.DeploymentResume}, api.WriteMeta{}))
		c.exit(c.step(4), driver.Exit{})
		othersRun("shop:4", 4)
		mailer.deployment(api.DeploymentSuccessful, "")
		c.deployment(api.DeploymentSuccessful, "")

		// With auto_revert, the others go back too. The batch job stays, and is still held.
		file = fmt.Sprintf(shopWithOtherJobs, "shop:5")
		c.Submit(strings.Replace(file, "release {", "update { auto_revert = true }\nrelease {", 1))
		c.exit(c.step(5), driver.Exit{Code: 1})
		for _, job := range []string{"mailer", "agent", "invoices"} {
			oneOffs{c.Cluster, job}.await(job+" is back", func(s *api.JobStatus) bool {
				return s.Job.Tasks[0].Image == "shop:4" && s.Readiness.State == api.ReadinessReady
			})
		}
		oneOffs{c.Cluster, "import"}.await("import shows the failure", func(s *api.JobStatus) bool {
			return s.Summary.Status == api.JobUpdateFailed
		})
		oneOffs{c.Cluster, "import"}.runs("import", 4)
	})
}

func TestReleaseStepAndCanaries(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		c := oneOffs{New(t, 1, 1), "shop"}
		release := func(image string, version uint64, code int) {
			c.Submit(strings.Replace(shop(image), "release {", "update {\ncanary = 1\nauto_revert = false\n}\nrelease {", 1))
			c.exit(c.step(version), driver.Exit{Code: code})
		}
		c.NodesReady(1, 30*time.Second)
		release("shop:1", 1, 0)
		c.deployment(api.DeploymentSuccessful, "")
		release("shop:2", 2, 1)
		c.deployment(api.DeploymentFailed, "")
		c.must(c.Up().RevertJob(t.Context(), "shop", api.RevertRequest{}, api.WriteMeta{}))
		c.deployment(api.DeploymentSuccessful, "") // There is nothing to promote.

		release("shop:2", 4, 1)
		c.deployment(api.DeploymentFailed, "")
		release("shop:2", 5, 0)
		c.deployment(api.DeploymentRunning, "promot")
	})
}

func TestRemovedTaskOutlastsFailedReleaseStep(t *testing.T) {
	tier.Slow(t)
	memnet.Bubble(t, func(t *testing.T) {
		c := oneOffs{New(t, 1, 1), "shop"}
		c.NodesReady(1, 30*time.Second)
		c.Submit(shop("shop:1"))
		c.exit(c.step(1), driver.Exit{})
		c.deployment(api.DeploymentSuccessful, "")

		next := strings.Replace(withoutRevert(shop("shop:2")), `task "worker"`, `task "mailer"`, 1)
		c.Submit(next)
		c.exit(c.step(2), driver.Exit{Code: 1})
		c.deployment(api.DeploymentFailed, "")
		time.Sleep(time.Minute) // virtual time
		c.runs("worker", 1)

		c.Submit(next)
		c.exit(c.step(3), driver.Exit{})
		c.deployment(api.DeploymentSuccessful, "")
		c.runs("worker")
	})
}
