package command

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"cube/agent/server/readiness"
	"cube/api"

	"github.com/charmbracelet/x/ansi"
)

// jobFile writes a task file in the format of the fake cluster.
func jobFile(t *testing.T, jobs ...*api.Job) string {
	t.Helper()
	b, err := json.Marshal(jobs)
	if err != nil {
		t.Fatal(err)
	}
	path := filepath.Join(t.TempDir(), "web.hcl")
	if err := os.WriteFile(path, b, 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

func webJob(count int, checks ...api.Check) *api.Job {
	task := api.DefaultTask("web")
	task.Count = count
	task.Image = "hello:1"
	task.Checks = checks
	return &api.Job{Name: "web", Type: api.JobService, Priority: 50, Tasks: []*api.Task{task}}
}

// bubble runs a test in virtual time, starting at 2000-01-01 00:00:00 UTC.
func bubble(t *testing.T, f func(t *testing.T, c *fakeCluster, p *terminal)) {
	synctest.Test(t, func(t *testing.T) {
		c := newFakeCluster()
		defer c.scripts.Wait()
		// Virtual time advances only when all goroutines are blocked.
		c.settle = func() { time.Sleep(time.Nanosecond) }
		f(t, c, newTerminal(t, c))
	})
}

// since returns the elapsed virtual time, ignoring the nanoseconds spent in settle.
func since(begun time.Time) time.Duration { return time.Since(begun).Truncate(time.Millisecond) }

// startsAll simulates a healthy cluster in which instance n starts after n+1 seconds.
func startsAll(node *api.NodeView) func(*fakeCluster, *api.Job) {
	return func(c *fakeCluster, job *api.Job) {
		var ids []string
		for n := range job.Tasks[0].Count {
			ids = append(ids, c.place(job, job.Tasks[0].Name, n, node, nil))
		}
		c.evaluate(job.Name, api.EvalComplete)
		for _, id := range ids {
			c.phase(id, api.PhasePreparing, "pulling hello:1: 3 of 12 MiB")
			time.Sleep(time.Second)
			c.phase(id, api.PhaseRunning, "")
		}
	}
}

func TestRunWaitsForAllInstances(t *testing.T) {
	bubble(t, func(t *testing.T, c *fakeCluster, p *terminal) {
		c.registered = startsAll(c.addNode("n1", nil))
		begun := time.Now()
		p.cube(0, "run", jobFile(t, webJob(2)))
		if took := since(begun); took != 7*time.Second {
			t.Errorf("it took %s; the last instance starts after 2 s and is healthy 5 s later", took)
		}
		golden(t, "run_pipe", p.stdout.String())
	})
}

func TestRunRedrawsOnATerminal(t *testing.T) {
	bubble(t, func(t *testing.T, c *fakeCluster, p *terminal) {
		p.columns, p.rows = 60, 24
		c.registered = startsAll(c.addNode("n1", nil))
		p.cube(0, "task", "run", jobFile(t, webJob(3)))
		if !strings.Contains(p.stdout.String(), "pulling hello:1") {
			t.Error("the progress of a pull was never shown")
		}
		lines := emulate(t, p.stdout.String())
		for _, l := range lines {
			if ansi.StringWidth(l) >= p.columns && !strings.HasPrefix(l, "==>") {
				t.Errorf("wider than the terminal: %q", l)
			}
		}
		golden(t, "run_terminal", strings.Join(lines, "\n")+"\n")
	})
}

func TestRunFitsTheTerminal(t *testing.T) {
	bubble(t, func(t *testing.T, c *fakeCluster, p *terminal) {
		p.columns, p.rows = 80, 10
		node := c.addNode("n1", nil)
		c.registered = func(c *fakeCluster, job *api.Job) {
			for n := range 50 {
				c.phase(c.place(job, "web", n, node, nil), api.PhaseRunning, "")
			}
			time.Sleep(time.Second)
			c.evaluate("web", api.EvalComplete)
		}
		p.cube(0, "run", jobFile(t, webJob(50)))
		p.shows("50 of 50 instances done", "44 not shown")
		if got := len(emulate(t, p.stdout.String())); got > 10 {
			t.Errorf("%d lines on a terminal of 10", got)
		}
	})
}

func TestRunWithoutClientsPrintsTheJoinCommand(t *testing.T) {
	bubble(t, func(t *testing.T, c *fakeCluster, p *terminal) {
		c.members = []api.Member{
			{Name: "s2", Role: api.RoleServer, Status: api.MemberAlive, GossipAddr: "10.0.0.2:5557"},
			{Name: "s1", Role: api.RoleServer, Status: api.MemberAlive, GossipAddr: "10.0.0.1:5557", Leader: true},
		}
		c.registered = func(c *fakeCluster, job *api.Job) {
			c.evaluate("web", api.EvalBlocked, api.Explanation{Task: "web", Wanted: 1,
				Note: "the cluster has no nodes"})
		}
		begun := time.Now()
		p.cube(2, "run", jobFile(t, webJob(1)))
		if took := since(begun); took != readiness.ProgressTimeout {
			t.Errorf("it took %s; a client may be on its way", took)
		}
		golden(t, "run_no_clients", p.stdout.String())
	})
}

func TestRunWaitsForNewClient(t *testing.T) {
	bubble(t, func(t *testing.T, c *fakeCluster, p *terminal) {
		c.registered = func(c *fakeCluster, job *api.Job) {
			c.evaluate("web", api.EvalBlocked, api.Explanation{Task: "web", Wanted: 1,
				Note: "the cluster has no nodes"})
			time.Sleep(2 * time.Second)
			id := c.place(job, "web", 0, c.addNode("n1", nil), nil)
			c.evaluate("web", api.EvalComplete)
			c.phase(id, api.PhaseRunning, "")
		}
		p.cube(0, "run", jobFile(t, webJob(1)))
		p.shows("the cluster has no nodes", "1 of 1 instances running")
	})
}

func TestRunWithoutCapacity(t *testing.T) {
	bubble(t, func(t *testing.T, c *fakeCluster, p *terminal) {
		node := c.addNode("n1", nil)
		c.addNode("n2", nil)
		c.registered = func(c *fakeCluster, job *api.Job) {
			id := c.place(job, "web", 0, node, nil)
			c.evaluate("web", api.EvalBlocked, api.Explanation{
				Task: "web", Wanted: 3, Placed: 1, Nodes: 2,
				Filters: []api.FilterCount{
					{
						FilterResult: api.FilterResult{
							Filter: api.Filter{Kind: api.FilterMemory},
							Need:   4096,
							Least:  1024,
							Most:   3072,
						},
						Nodes: 2,
					},
				},
				Nearest: &api.NearestMiss{
					Node: "n2",
					FilterResult: api.FilterResult{
						Filter: api.Filter{Kind: api.FilterMemory},
						Need:   4096,
						Least:  3072,
						Most:   3072,
					},
				},
			})
			time.Sleep(20 * time.Second)
			c.phase(id, api.PhaseRunning, "")
		}
		begun := time.Now()
		p.cube(2, "run", jobFile(t, webJob(3)))
		// web[0] starts after 20 s and is healthy 5 s later. The command gives up 5 s after that.
		if took := since(begun); took != 30*time.Second {
			t.Errorf("it took %s", took)
		}
		golden(t, "run_no_room", p.stdout.String())
	})
}

func TestRunWaitsForFreedCapacity(t *testing.T) {
	bubble(t, func(t *testing.T, c *fakeCluster, p *terminal) {
		node := c.addNode("n1", nil)
		c.registered = func(c *fakeCluster, job *api.Job) {
			c.evaluate(
				"web",
				api.EvalBlocked,
				api.Explanation{
					Task:   "web",
					Wanted: 1,
					Nodes:  1,
					Filters: []api.FilterCount{
						{FilterResult: api.FilterResult{Filter: api.Filter{Kind: api.FilterCPU}}, Nodes: 1},
					},
				},
			)
			time.Sleep(4 * time.Second)
			id := c.place(job, "web", 0, node, nil)
			c.evaluate("web", api.EvalComplete)
			c.phase(id, api.PhaseRunning, "")
		}
		p.cube(0, "run", jobFile(t, webJob(1)))
	})
}

// setHealth sets the health of a running instance.
func (c *fakeCluster) setHealth(id string, health api.HealthStatus, message string) {
	c.set(id, func(a *api.Allocation) { a.Health, a.Message = health, message })
}

// If a task has checks, they decide when an instance is healthy.
func TestRunWaitsForHealth(t *testing.T) {
	bubble(t, func(t *testing.T, c *fakeCluster, p *terminal) {
		node := c.addNode("n1", nil)
		c.registered = func(c *fakeCluster, job *api.Job) {
			one, two := c.place(job, "web", 0, node, nil), c.place(job, "web", 1, node, nil)
			c.evaluate("web", api.EvalComplete)
			c.phase(one, api.PhaseRunning, "")
			c.phase(two, api.PhaseRunning, "")
			time.Sleep(time.Second)
			c.setHealth(one, api.HealthUnknown, "check up: connection refused")
			time.Sleep(4 * time.Second)
			c.setHealth(two, api.HealthHealthy, "")
			time.Sleep(5 * time.Second)
			c.setHealth(one, api.HealthHealthy, "")
		}
		begun := time.Now()
		p.cube(0, "run", jobFile(t, webJob(2, api.DefaultCheck("up"))))
		if took := since(begun); took != 10*time.Second {
			t.Errorf("it took %s; the last instance is healthy after 10 s", took)
		}
		golden(t, "run_health", p.stdout.String())
	})
}

// An unhealthy instance that is not restarted ends the wait at its healthy_deadline.
func TestRunGivesUpOnUnhealthyInstance(t *testing.T) {
	bubble(t, func(t *testing.T, c *fakeCluster, p *terminal) {
		node := c.addNode("n1", nil)
		c.registered = func(c *fakeCluster, job *api.Job) {
			id := c.place(job, "web", 0, node, nil)
			c.evaluate("web", api.EvalComplete)
			c.phase(id, api.PhaseRunning, "")
			c.logStdout(id, "the database does not answer")
			time.Sleep(40 * time.Second)
			c.setHealth(id, api.HealthUnhealthy, "check up: 503 Service Unavailable")
		}
		begun := time.Now()
		job := webJob(1, api.DefaultCheck("up"))
		job.Tasks[0].Update.HealthyDeadline = 2 * time.Minute
		p.cube(2, "run", jobFile(t, job))
		if took := since(begun); took != 2*time.Minute {
			t.Errorf("it took %s", took)
		}
		golden(t, "run_unhealthy", p.stdout.String())
	})
}

// An unhealthy instance that will be restarted gets another chance.
func TestRunWaitsForRestart(t *testing.T) {
	bubble(t, func(t *testing.T, c *fakeCluster, p *terminal) {
		node := c.addNode("n1", nil)
		c.registered = func(c *fakeCluster, job *api.Job) {
			id := c.place(job, "web", 0, node, nil)
			c.evaluate("web", api.EvalComplete)
			c.phase(id, api.PhaseRunning, "")
			time.Sleep(10 * time.Second)
			c.setHealth(id, api.HealthUnhealthy, "check up: EOF")
			time.Sleep(30 * time.Second)
			c.set(id, func(a *api.Allocation) {
				a.Phase = api.PhasePending
				a.Health = api.HealthUnknown
				a.Restarts = 1
			})
			time.Sleep(time.Second)
			c.phase(id, api.PhaseRunning, "")
			time.Sleep(6 * time.Second)
			c.setHealth(id, api.HealthHealthy, "")
		}
		check := api.DefaultCheck("up")
		check.RestartAfter = 5
		p.cube(0, "run", jobFile(t, webJob(1, check)))
		p.shows("1 of 1 instances healthy", "unhealthy: check up: EOF")
	})
}

func TestRunWaitsForMinHealthyTime(t *testing.T) {
	bubble(t, func(t *testing.T, c *fakeCluster, p *terminal) {
		node := c.addNode("n1", nil)
		c.registered = func(c *fakeCluster, job *api.Job) {
			id := c.place(job, "web", 0, node, nil)
			c.evaluate("web", api.EvalComplete)
			c.phase(id, api.PhaseRunning, "")
			time.Sleep(30 * time.Second)
			c.setHealth(id, api.HealthHealthy, "")
		}
		job := webJob(1)
		job.Tasks[0].Update.MinHealthyTime = 30 * time.Second
		begun := time.Now()
		p.cube(0, "run", jobFile(t, job))
		if took := since(begun); took != 30*time.Second {
			t.Errorf("it took %s", took)
		}
		p.shows("running: not healthy yet: must run for 30s", "1 of 1 instances running")
	})
}

func TestRunMissingImage(t *testing.T) {
	for _, slowly := range []bool{false, true} {
		t.Run(fmt.Sprintf("slowly=%v", slowly), func(t *testing.T) {
			bubble(t, func(t *testing.T, c *fakeCluster, p *terminal) {
				node := c.addNode("n1", nil)
				c.registered = func(c *fakeCluster, job *api.Job) {
					id := c.place(job, "web", 0, node, nil)
					c.evaluate("web", api.EvalComplete)
					for try := 1; try <= 4; try++ {
						c.phase(id, api.PhasePreparing, "pulling hello:1")
						c.set(id, func(a *api.Allocation) {
							a.Phase = api.PhasePending
							a.Restarts = try
							a.Message = "start failed: no such image: hello:1"
						})
						if slowly {
							return // the client knows that an early retry would fail
						}
						time.Sleep(time.Second << (try - 1))
					}
				}
				begun := time.Now()
				p.cube(2, "run", jobFile(t, webJob(1)))
				if took := since(begun); took > 15*time.Second {
					t.Errorf("it took %s to say that an image does not exist", took)
				}
				p.shows("web[0]: start failed: no such image: hello:1", "was submitted, but 0 of")
			})
		})
	}
}

// crashes makes an instance exit repeatedly, with the restart delays of a real client.
func (c *fakeCluster) crashes(id string, after time.Duration, tries int) {
	for try := 1; try <= tries; try++ {
		c.phase(id, api.PhaseRunning, "")
		c.logStdout(id, fmt.Sprintf("panic: no \x1b[2Jdatabase, try %d", try))
		time.Sleep(after)
		delay := time.Second << (try - 1)
		c.set(id, func(a *api.Allocation) {
			a.Phase, a.Restarts, a.Message = api.PhasePending, try,
				fmt.Sprintf("exited with code 1; restart %d in %s", try, delay)
		})
		time.Sleep(delay)
	}
}

// A crash loop is reported within seconds, not minutes.
func TestRunCrashLoop(t *testing.T) {
	for _, kind := range []api.JobType{api.JobService, api.JobBatch} {
		bubble(t, func(t *testing.T, c *fakeCluster, p *terminal) {
			node := c.addNode("n1", nil)
			c.registered = func(c *fakeCluster, job *api.Job) {
				c.crashes(c.place(job, "web", 0, node, nil), time.Second, 6)
			}
			job := webJob(1)
			job.Type = kind
			begun := time.Now()
			p.cube(2, "run", jobFile(t, job))
			// The instance crashed five times, with pauses of 1, 2, 4 and 8 seconds.
			if took := since(begun); took != 20*time.Second {
				t.Errorf("it took %s", took)
			}
			if kind == api.JobService {
				golden(t, "run_crash_loop", p.stdout.String())
			}
		})
	}
}

// A task that keeps crashing until its dependency is up is not reported as a crash loop.
func TestRunWaitsForDependency(t *testing.T) {
	bubble(t, func(t *testing.T, c *fakeCluster, p *terminal) {
		node := c.addNode("n1", nil)
		c.registered = func(c *fakeCluster, job *api.Job) {
			id := c.place(job, "web", 0, node, nil)
			c.crashes(id, time.Second, readiness.MaxCrashes-1)
			c.phase(id, api.PhaseRunning, "")
		}
		p.cube(0, "run", jobFile(t, webJob(1)))
	})
}

// If the first instance of an update fails, the others keep running. Messages from the older version are not reported.
func TestRunFailedUpdate(t *testing.T) {
	bubble(t, func(t *testing.T, c *fakeCluster, p *terminal) {
		node := c.addNode("n1", nil)
		c.registered = startsAll(node)
		p.cube(0, "run", jobFile(t, webJob(3)))
		old := []string{c.allocs[0].ID, c.allocs[1].ID}
		c.registered = func(c *fakeCluster, job *api.Job) {
			c.phase(old[0], api.PhaseComplete, "stopped")
			c.phase(old[1], api.PhaseComplete, "stopped by the other")
			c.crashes(c.place(job, "web", 0, node, nil), time.Second, 6)
		}
		p.stdout = buffer{}
		job := webJob(3)
		job.Tasks[0].Image = "hello:2"
		failed, stable := *job, webJob(3)
		stable.Stable = true
		c.history = []*api.Revision{{Job: &failed}, {Job: stable}}
		p.cube(2, "run", "-timeout=1m", jobFile(t, job))
		p.shows("web[0]: exited with code 1", "Still running an older version: 1 instance",
			"    To roll back: cube task revert web\n")
		if strings.Contains(p.stdout.String(), "stopped") {
			t.Errorf("what has ended is no reason:\n%s", p.stdout.String())
		}
	})
}

// Deployments have their own deadlines, so the command waits for them unless -timeout is set.
func TestRunWaitsForADeployment(t *testing.T) {
	for _, c := range []struct {
		flags []string
		code  int
		want  string
	}{
		{nil, 0, `Job "web" version 1: 1 of 1 instances running`},
		{[]string{"-timeout=5m"}, 2, `Timed out after 5m: job "web" version 1 has 1 of 1 instances running`},
	} {
		bubble(t, func(t *testing.T, cluster *fakeCluster, p *terminal) {
			node := cluster.addNode("n1", nil)
			cluster.registered = func(cluster *fakeCluster, job *api.Job) {
				d := &api.DeploymentView{ID: "d1", Job: "web", Version: job.Version, Status: api.DeploymentRunning}
				cluster.do(func() { cluster.deployments = []*api.DeploymentView{d} })
				cluster.phase(cluster.place(job, "web", 0, node, nil), api.PhaseRunning, "")
				time.AfterFunc(8*time.Minute, func() {
					cluster.do(func() {
						ended := *d
						ended.Status = api.DeploymentSuccessful
						cluster.deployments = []*api.DeploymentView{&ended}
					})
				})
			}
			p.cube(c.code, append(append([]string{"run"}, c.flags...), jobFile(t, webJob(1)))...)
			p.shows(c.want)
			time.Sleep(10 * time.Minute) // let the deployment end
		})
	}
}

func TestStopStoppedJob(t *testing.T) {
	bubble(t, func(t *testing.T, c *fakeCluster, p *terminal) {
		job := webJob(1)
		job.Stopped = true
		c.do(func() { c.jobs["web"] = job })
		p.cube(0, "task", "stop", "web")
		got := p.stdout.String()
		if !strings.HasSuffix(got, "Job \"web\" is stopped\n") || strings.Count(got, "\n") != 1 {
			t.Errorf("got %q, want one line without an evaluation", got)
		}
	})
}

func TestInvalidTimeout(t *testing.T) {
	for _, timeout := range []string{"0s", "-1s", "soon"} {
		p := newTerminal(t, newFakeCluster())
		p.cube(1, "run", "-timeout="+timeout, "web.hcl")
		p.complains("for flag -timeout: must be a duration such as 90s or 10m")
	}
}

func TestRunBatchJob(t *testing.T) {
	bubble(t, func(t *testing.T, c *fakeCluster, p *terminal) {
		node := c.addNode("n1", nil)
		c.registered = func(c *fakeCluster, job *api.Job) {
			a, b := c.place(job, "web", 0, node, nil), c.place(job, "web", 1, node, nil)
			c.evaluate("web", api.EvalComplete)
			c.phase(a, api.PhaseComplete, "")
			time.Sleep(time.Second)
			c.phase(b, api.PhaseRunning, "")
			time.Sleep(time.Hour)
			c.phase(b, api.PhaseComplete, "")
		}
		job := webJob(2)
		job.Type = api.JobBatch
		begun := time.Now()
		p.cube(0, "run", jobFile(t, job))
		if took := since(begun); took != time.Hour+time.Second {
			t.Errorf("it took %s; the last instance starts after 1 s and completes an hour later", took)
		}
		p.shows("complete")
	})
}

// Instances that completed under version 1 of a batch job don't count toward version 2.
func TestRunNewVersionOfBatchJob(t *testing.T) {
	bubble(t, func(t *testing.T, c *fakeCluster, p *terminal) {
		node := c.addNode("n1", nil)
		c.registered = func(c *fakeCluster, job *api.Job) {
			time.Sleep(time.Duration(job.Version) * time.Second)
			id := c.place(job, "web", 0, node, nil)
			c.evaluate("web", api.EvalComplete)
			time.Sleep(time.Second)
			c.phase(id, api.PhaseComplete, "")
		}
		file := ""
		for version := range 3 {
			job := webJob(1)
			job.Type, job.Tasks[0].Image = api.JobBatch, fmt.Sprint("hello:", version)
			file = jobFile(t, job)
			begun := time.Now()
			p.cube(0, "run", file)
			if took, want := since(begun), time.Duration(version+2)*time.Second; took != want {
				t.Errorf("version %d took %s, want %s", version+1, took, want)
			}
		}
		p.cube(0, "run", file)
		p.shows(`No changes: job "web"`, `Job "web" version 3 is complete`)
	})
}

func TestRunUnchangedJob(t *testing.T) {
	bubble(t, func(t *testing.T, c *fakeCluster, p *terminal) {
		c.registered = startsAll(c.addNode("n1", nil))
		file := jobFile(t, webJob(1))
		p.cube(0, "run", file)
		begun := time.Now()
		p.cube(0, "run", file)
		if took := since(begun); took > 0 {
			t.Errorf("it took %s", took)
		}
		p.shows(`No changes: job "web" is at version 1`)
	})
}

func TestRunWaitsForARollingUpdate(t *testing.T) {
	bubble(t, func(t *testing.T, c *fakeCluster, p *terminal) {
		node := c.addNode("n1", nil)
		c.registered = startsAll(node)
		p.cube(0, "run", jobFile(t, webJob(2)))
		old := []string{c.allocs[0].ID, c.allocs[1].ID}
		c.registered = func(c *fakeCluster, job *api.Job) {
			for slot, id := range old {
				c.evaluate("web", api.EvalBlocked) // as the scheduler does during a rolling update
				c.set(id, func(a *api.Allocation) { a.Desired = api.DesiredStop })
				time.Sleep(20 * time.Second)
				c.phase(id, api.PhaseComplete, "stopped")
				next := c.place(job, "web", slot, node, func(a *api.Allocation) { a.Replaces = id })
				time.Sleep(20 * time.Second)
				c.phase(next, api.PhaseRunning, "")
			}
			c.evaluate("web", api.EvalComplete)
		}
		job := webJob(2)
		job.Tasks[0].Image = "hello:2"
		begun := time.Now()
		p.cube(0, "run", jobFile(t, job))
		if took := since(begun); took != 85*time.Second {
			t.Errorf("it took %s", took)
		}
		p.cube(0, "status", "web")
		golden(t, "status_after_update", p.stdout.String()[strings.Index(p.stdout.String(), "Name "):])
	})
}

func TestCtrlCDetaches(t *testing.T) {
	bubble(t, func(t *testing.T, c *fakeCluster, p *terminal) {
		time.AfterFunc(10*time.Second, p.interrupt)
		p.cube(0, "run", jobFile(t, webJob(1)))
		p.shows("Detached. To check the job, run 'cube task status web'")
	})
}

func TestRunDetachedPrintsTheEvaluationAndNothingElse(t *testing.T) {
	bubble(t, func(t *testing.T, c *fakeCluster, p *terminal) {
		p.cube(0, "run", jobFile(t, webJob(1)), "-detach")
		if got, want := p.stdout.String(), c.text.Format(c.evals[0].ID)+"\n"; got != want {
			t.Errorf("stdout is %q, want %q", got, want)
		}
	})
}

func TestWritesAreRetriedWithOneRequestID(t *testing.T) {
	bubble(t, func(t *testing.T, c *fakeCluster, p *terminal) {
		answers := []error{
			api.Errorf(api.CodeNotLeader, "not the leader"), api.Errorf(api.CodeUnknown, "leadership was lost"),
			api.Errorf(api.CodeUnavailable, "connection refused"), api.Errorf(api.CodeNoLeader, "no leader"), nil,
		}
		tries := 0
		c.fail = func(method string, _ api.Query) error {
			if method != "RegisterJobs" {
				return nil
			}
			tries++
			return answers[tries-1]
		}
		p.cube(0, "run", "-detach", jobFile(t, webJob(1)))
		if tries != 5 || len(c.requests) != 1 {
			t.Errorf("%d tries under %d request IDs", tries, len(c.requests))
		}
		for id, w := range c.requests {
			if len(id) < 16 {
				t.Errorf("request %+v", w)
			}
		}
	})
}

func TestWriteTimesOut(t *testing.T) {
	bubble(t, func(t *testing.T, c *fakeCluster, p *terminal) {
		c.fail = func(string, api.Query) error { return api.Errorf(api.CodeNoLeader, "no leader was elected") }
		begun := time.Now()
		p.cube(1, "run", jobFile(t, webJob(1)))
		if took := since(begun); took < writeTimeout || took > 2*writeTimeout {
			t.Errorf("it took %s", took)
		}
		p.complains("no leader was elected", "cube server members")
	})
}

func TestServerDownIsReportedAtOnce(t *testing.T) {
	bubble(t, func(t *testing.T, c *fakeCluster, p *terminal) {
		c.fail = func(string, api.Query) error { return api.Errorf(api.CodeUnavailable, "no Cube agent answers") }
		begun := time.Now()
		p.cube(1, "run", jobFile(t, webJob(1)))
		if since(begun) > 0 {
			t.Error("it waited")
		}
		p.complains("Error running ", ": no Cube agent answers\n")
	})
}

func TestRunSurvivesElection(t *testing.T) {
	bubble(t, func(t *testing.T, c *fakeCluster, p *terminal) {
		node := c.addNode("n1", nil)
		begun := time.Now()
		c.fail = func(method string, _ api.Query) error {
			if since := time.Since(begun); method == "Job" && since > time.Second && since < 4*time.Second {
				return api.Errorf(api.CodeNoLeader, "no leader")
			}
			return nil
		}
		c.registered = func(c *fakeCluster, job *api.Job) {
			id := c.place(job, "web", 0, node, nil)
			time.Sleep(2 * time.Second)
			c.phase(id, api.PhasePreparing, "")
			time.Sleep(8 * time.Second)
			c.phase(id, api.PhaseRunning, "")
		}
		p.cube(0, "run", jobFile(t, webJob(1)))
		p.shows("Servers unreachable, retrying: no leader", "Reconnected to the servers")
	})
}

func TestRunEndsWhenTheJobIsChangedByAnother(t *testing.T) {
	for name, change := range map[string]func(*api.Job){
		"Job \"web\" has been updated to version 2": func(j *api.Job) { j.Version = 2 },
		"Job \"web\" was stopped":                   func(j *api.Job) { j.Stopped = true },
	} {
		bubble(t, func(t *testing.T, c *fakeCluster, p *terminal) {
			c.registered = func(c *fakeCluster, job *api.Job) {
				time.Sleep(time.Second)
				c.do(func() {
					next := *c.jobs["web"]
					change(&next)
					c.jobs["web"] = &next
				})
			}
			p.cube(2, "run", jobFile(t, webJob(1)))
			p.shows(name)
		})
	}
}

func TestStopWaitsForAllInstances(t *testing.T) {
	bubble(t, func(t *testing.T, c *fakeCluster, p *terminal) {
		c.registered = startsAll(c.addNode("n1", nil))
		p.cube(0, "run", jobFile(t, webJob(2)))
		p.stdout = buffer{}
		for i, a := range c.allocs {
			c.scripts.Go(func() {
				time.Sleep(time.Duration(i+1) * time.Second)
				c.phase(a.ID, api.PhaseComplete, "stopped")
			})
		}
		begun := time.Now()
		p.cube(0, "stop", "web")
		if took := since(begun); took != 2*time.Second {
			t.Errorf("it took %s", took)
		}
		golden(t, "stop_pipe", p.stdout.String())
	})
}

func TestStopPurges(t *testing.T) {
	bubble(t, func(t *testing.T, c *fakeCluster, p *terminal) {
		c.registered = startsAll(c.addNode("n1", nil))
		p.cube(0, "run", jobFile(t, webJob(1)))
		p.cube(2, "stop", "web", "-purge", "-timeout=1s")
		c.scripts.Go(func() {
			time.Sleep(time.Second)
			c.phase(c.allocs[0].ID, api.PhaseComplete, "stopped")
		})
		if c.jobs["web"] == nil {
			t.Error("a job that has not stopped is purged")
		}
		p.cube(0, "stop", "web", "-purge")
		p.shows(`Job "web" has stopped`, `Job "web" has been purged`)
		if c.jobs["web"] != nil {
			t.Error("the job is still there")
		}
		p.cube(1, "stop", "web", "-purge", "-detach")
	})
}

func TestStopTimesOut(t *testing.T) {
	bubble(t, func(t *testing.T, c *fakeCluster, p *terminal) {
		c.registered = startsAll(c.addNode("n1", nil))
		p.cube(0, "run", jobFile(t, webJob(1)))
		p.cube(2, "stop", "web", "-timeout=30s")
		p.shows(`Timed out after 30s: job "web" has not stopped yet`, "web[0] on n1 is running")
	})
}

func TestAllocStopWaitsForThatInstanceOnly(t *testing.T) {
	bubble(t, func(t *testing.T, c *fakeCluster, p *terminal) {
		c.registered = startsAll(c.addNode("n1", nil))
		p.cube(0, "run", jobFile(t, webJob(2)))
		id := c.allocs[1].ID
		c.scripts.Go(func() {
			time.Sleep(3 * time.Second)
			c.phase(id, api.PhaseComplete, "stopped")
		})
		p.cube(0, "alloc", "stop", id[:6])
		p.shows("Instance web[1] has stopped")
	})
}

func TestRunSendsSourceAndVariables(t *testing.T) {
	bubble(t, func(t *testing.T, c *fakeCluster, p *terminal) {
		dir := t.TempDir()
		first, second := filepath.Join(dir, "a.hcl"), filepath.Join(dir, "b.hcl")
		for path, text := range map[string]string{first: "one = \"file\"\ntwo = 2\n", second: "two = 3\n"} {
			if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
				t.Fatal(err)
			}
		}
		source := "variable \"one\" {}\nvariable \"two\" {}\nvariable \"three\" {}\nvariable \"four\" {}\n"
		p.stdin.WriteString(source)
		p.env["CUBE_VAR_one"] = "env"
		p.env["CUBE_VAR_three"] = "env"
		p.env["CUBE_VAR_four"] = ""
		p.env["CUBE_VAR_others"] = "env"
		// The fake cluster only accepts JSON.
		p.cube(1, "run", "-", "-var-file", first, "-var-file", second, "-var", "one=flag=1")
		if got, want := fmt.Sprint(c.submitted.Variables), "map[four: one:flag=1 three:env two:3]"; got != want {
			t.Errorf("variables %s, want %s", got, want)
		}
		if c.submitted.Source != source || c.submitted.FileName != "<stdin>" {
			t.Errorf("submitted %+v", c.submitted)
		}
	})
}

// Parser errors have several lines. They are printed unchanged, except for control characters.
func TestRunInvalidFile(t *testing.T) {
	bubble(t, func(t *testing.T, c *fakeCluster, p *terminal) {
		c.fail = func(string, api.Query) error {
			return api.Errorf(api.CodeInvalid,
				"web.hcl:3:5: unknown key \"imgae\"; did you mean \"image\"?\n\n  3 |     imgae = \"\x1b[2J\"\n")
		}
		p.cube(1, "run", jobFile(t, webJob(1)))
		p.complains("web.hcl:3:5: unknown key \"imgae\"; did you mean \"image\"?\n\n  3 |     imgae = \"\\x1b[2J\"\n")
	})
}

// The command waits for a failed instance to be rescheduled, but only once.
func TestRunWaitsForReschedule(t *testing.T) {
	for _, ends := range []bool{true, false} {
		bubble(t, func(t *testing.T, c *fakeCluster, p *terminal) {
			n1, n2 := c.addNode("n1", nil), c.addNode("n2", nil)
			const message = "exit code 3; no restart left of 1 within 10m"
			retry := func(attempt int, in time.Duration) api.Explanation {
				return api.Explanation{Task: "web", Wanted: 1, Nodes: 2,
					Retry: &api.Retry{Instance: "web[0]", At: time.Now().Add(in), Attempt: attempt, Attempts: 2}}
			}
			c.registered = func(c *fakeCluster, job *api.Job) {
				first := c.place(job, "web", 0, n1, nil)
				c.evaluate("web", api.EvalComplete)
				c.phase(first, api.PhaseRunning, "")
				time.Sleep(time.Second)
				c.evaluate("web", api.EvalWaiting, retry(1, 40*time.Second))
				c.phase(first, api.PhaseFailed, message)
				time.Sleep(40 * time.Second)
				second := c.place(job, "web", 0, n2, nil)
				c.evaluate("web", api.EvalComplete)
				c.phase(second, api.PhaseRunning, "")
				time.Sleep(time.Second)
				if ends {
					c.phase(second, api.PhaseComplete, "")
					return
				}
				c.evaluate("web", api.EvalWaiting, retry(2, 80*time.Second))
				c.phase(second, api.PhaseFailed, message)
			}
			job := webJob(1)
			job.Type = api.JobBatch
			begun, want, within := time.Now(), 2, 50*time.Second
			if ends {
				want, within = 0, 43*time.Second
			}
			p.cube(want, "run", jobFile(t, job))
			if took := since(begun); took < 41*time.Second || took > within {
				t.Errorf("it took %s", took)
			}
			p.shows(message + "; rescheduling at 00:00:41 UTC (attempt 1 of 2)")
		})
	}
}
