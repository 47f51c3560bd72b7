package command

import (
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"cube/agent/server/workloads/readiness"
	"cube/api"
	"cube/client/driver"
)

const (
	slowStart  = `config { start_delay = "1s" }`
	slowStop   = "kill_timeout = \"3s\"\nconfig { ignore_signal = true }"
	crashLoop  = "config {\nrun_for = \"1s\"\nexit_code = 1\nlines = 1\n}"
	halfANode  = `resources { memory = "4GiB" }`
	systemType = `type = "system"`
	noRestarts = "restart {\nattempts = 0\nmode = \"fail\"\n}"
)

// steady returns a user whose output is the same in every run, apart from IDs. Its clock starts at midnight, and it
// doesn't see the states that only last for a moment.
func (u user) steady() user {
	c, begun := u.c.Up(), time.Now()
	u = u.through(onJob{c, func(ctx context.Context, name string, q api.Query) (*api.JobStatus, api.ReadMeta, error) {
		if _, meta, err := c.Job(ctx, name, q); err != nil {
			return nil, meta, err
		}
		u.idles(300 * time.Millisecond)
		return c.Job(ctx, name, api.Query{})
	}})
	u.meta.Now = func() time.Time { return begun.Truncate(24 * time.Hour).Add(time.Since(begun)).UTC() }
	return u
}

// goldenRun is like golden, but replaces the random IDs. The docs show these files, so the fake driver's
// progress becomes that of Docker.
func goldenRun(t *testing.T, name, text string) {
	t.Helper()
	text = regexp.MustCompile(`waiting for \d+s`).ReplaceAllString(text, "pulling hello:1: 3 of 12 MiB")
	ids := map[string]string{}
	golden(t, name, regexp.MustCompile(`\b[0-9a-f]{8}\b`).ReplaceAllStringFunc(text, func(id string) string {
		if ids[id] == "" {
			ids[id] = sampleIDs().Format(api.MakeID(0, uint32(len(ids)+1)))[:8]
		}
		return ids[id]
	}))
}

func TestRunShowsProgress(t *testing.T) {
	withScenarios(t, 1, runWaitsForAllInstances, runRedrawsOnATerminal, runFitsTheTerminal, runDetaches,
		runWaitsForARollingUpdate, runEndsWhenAnotherChangesTheJob, runWaitsForADeployment, runRetriesWithOneRequestID)
}

func runWaitsForAllInstances(u user) {
	steady, web := u.steady(), fakeTask("web", "count = 2", slowStart)
	steady.takes(6, 8, func() { steady.runs(0, web) }) // An instance is healthy 5 seconds after its start.
	goldenRun(u.t, "run_pipe", steady.stdout.String())
	u.takes(0, 0.1, func() { u.runs(0, web) })
	u.shows(`No changes: job "web" is at version 1`)
}

func runRedrawsOnATerminal(u user) {
	u = u.steady()
	u.columns, u.rows = 80, 24
	defer u.after(800*time.Millisecond, func(user) {
		if got := u.screen(); len(got) != 3 || got[1] != "    app  0/3 starting  waiting for 1s" {
			u.t.Errorf("while the instances start: %q", got)
		}
	})()
	u.runs(0, fakeTask("app", "count = 3", slowStart))
	goldenRun(u.t, "run_terminal", strings.Join(u.screen(), "\n")+"\n")
}

func runFitsTheTerminal(u user) {
	u.columns, u.rows = 100, 10
	u.runs(0, fakeTask("web", "count = 15"), "-verbose")
	u.shows("15 of 15 done; 9 not shown")
	if got := u.screen(); len(got) > 10 {
		u.t.Errorf("too much for a terminal of 10 rows: %q", got)
	}
}

func runDetaches(u user) {
	u.runs(0, fakeTask("api"), "-detach")
	printed := u.stdout.String()
	u.types(0, "task", "explain", "-eval", strings.TrimSpace(printed), "-t", "{{.ID}}")
	u.showsOnly(printed)

	time.AfterFunc(time.Second, u.interrupt)
	u.runs(0, fakeTask("web"))
	u.shows("Detached. To check the job, run 'cube task status web'")
}

func runWaitsForARollingUpdate(u user) {
	u.runs(0, fakeTask("www", "count = 2"))
	u.takes(50, 60, func() { u.runs(0, fakeTask("www", "count = 2", `config { start_delay = "20s" }`)) })
	u.types(0, "status", "-verbose", "www")
	u.shows("Version     = 2", "Running     = 2/2")
	slot := regexp.MustCompile(`(?m)^www\[\d] +\w+ +n1 +2 +run +running .*\n \\_ www\[\d] +\w+ +n1 +1 +stop +complete`)
	if len(slot.FindAllString(u.stdout.String(), -1)) != 2 {
		u.t.Errorf("each instance must be followed by the one that it replaced:\n%s", &u.stdout)
	}
}

func runEndsWhenAnotherChangesTheJob(u user) {
	defer u.after(time.Second, func(other user) { other.runs(0, fakeTask("blog", slowStart), "-detach") })()
	u.runs(2, fakeTask("blog"))
	u.shows(`Job "blog" version 1 was overtaken by version 2`)

	defer u.after(time.Second, func(other user) { other.types(0, "stop", "api") })()
	u.runs(2, fakeTask("api"))
	u.shows(`Job "api" was stopped`)
}

// Deployments have their own deadlines, so the command waits for them unless -timeout is set.
func runWaitsForADeployment(u user) {
	slow := fakeTask("slow", hclBlock("update", `min_healthy_time = "6m"`, `healthy_deadline = "8m"`))
	u.runs(2, slow, "-timeout=10s")
	u.shows(`Timed out after 10s: job "slow" version 1 has 0 of 1 instances running`)
	u.takes(349, 352, func() { u.runs(0, slow) })
	u.shows("slow: 0/1 starting: not healthy yet: must run for 6m", `Job "slow" version 1: 1 of 1 instances running`)
}

func runRetriesWithOneRequestID(u user) {
	c, codes := u.c.Up(), []api.Code{api.CodeNotLeader, api.CodeUnknown, api.CodeUnavailable, api.CodeNoLeader}
	var ids []string
	u.through(onRegister{c, func(ctx context.Context, s api.Submission, w api.WriteMeta) (*api.Registered, error) {
		ids = append(ids, w.RequestID)
		if len(ids) <= len(codes) {
			return nil, api.Errorf(codes[len(ids)-1], "not now")
		}
		return c.RegisterJobs(ctx, s, w)
	}}).runs(0, fakeTask("web"), "-detach")
	if len(ids[0]) < 16 || !slices.Equal(ids, slices.Repeat(ids[:1], 5)) {
		u.t.Errorf("the attempts had the request IDs %q", ids)
	}
}

func TestRunWithoutClients(t *testing.T) {
	withCluster(t, 0, func(u user) {
		u = u.steady()
		wait := readiness.ProgressTimeout.Seconds() // A client may be on its way.
		u.takes(wait, wait+1, func() { u.runs(2, fakeTask("web")) })
		goldenRun(u.t, "run_no_clients", u.stdout.String())

		defer u.after(time.Second, func(user) { u.c.AddLocalClient() })()
		u.runs(0, fakeTask("api"))
		u.shows("the cluster has no nodes", "1 of 1 instances running")
	})
}

func TestRunWithoutCapacity(t *testing.T) {
	withScenarios(t, 1, func(u user) {
		u = u.steady()
		// web[0] starts after 20 s and is healthy 5 s later. The command gives up 5 s after that.
		u.takes(30, 32, func() { u.runs(2, fakeTask("web", "count = 3", halfANode, `config { start_delay = "20s" }`)) })
		goldenRun(u.t, "run_no_room", u.stdout.String())

		defer u.after(3*time.Second, func(other user) { other.types(0, "stop", "web") })()
		u.runs(0, fakeTask("api", halfANode))
		u.shows("not enough memory", "1 of 1 instances running")
	})
}

func TestRunSystemJob(t *testing.T) {
	withScenarios(t, 2, func(u user) {
		u.runs(0, fakeTask("logger", systemType))
		u.shows("2 of 2 instances running")
		// The number of instances isn't known until the scheduler has run.
		status := u.job("logger")
		status.Evaluation.Status = api.EvalPending
		if r := readiness.Judge(status, readiness.Facts{Now: time.Now()}); r.State != api.ReadinessWaiting {
			u.t.Errorf("before the evaluation: %+v", r)
		}

		u.runs(0, fakeTask("hog", halfANode))
		u.runs(2, fakeTask("big", systemType, halfANode))
		u.shows("1 of 2 instances are running", "1 of 2 instances not placed: not enough memory on 1 of 2 nodes")

		u.runs(2, fakeTask("picky", systemType, hclBlock("constraint", `attribute = "meta.x"`, `operator = "is_set"`)))
		u.shows("is not running on any node", "not meet constraint meta.x is_set")
	})
}

func TestRunWatchesHealth(t *testing.T) {
	withScenarios(t, 1, runWaitsForHealth, runWaitsForRestart, runGivesUpOnUnhealthyInstance,
		runGivesUpOnProgramThatListensElsewhere)
}

func upCheck(lines ...string) string {
	return hclBlock(`check "up"`,
		append(lines, `type = "exec"`, `command = ["echo"]`, `interval = "2s"`, `timeout = "1s"`)...)
}

// failChecks makes the checks of the matching instances time out, and lets all others pass.
func (u user) failChecks(match func(driver.Key) bool) {
	u.c.Clients[0].Engine.Hang(func(op string, key driver.Key) <-chan struct{} {
		if op == "exec" && match(key) {
			return make(chan struct{})
		}
		return nil
	})
}

func runWaitsForHealth(u user) {
	up := time.Now().Add(10 * time.Second)
	u.failChecks(func(driver.Key) bool { return time.Now().Before(up) })
	u.takes(10, 20, func() { u.runs(0, fakeTask("web", "count = 2", upCheck()), "-verbose") })
	u.shows("running: not healthy yet\n", "running: not healthy yet: check up: ", "on n1: running\n",
		`Job "web" version 1: 2 of 2 instances healthy`)
}

// An unhealthy instance that will be restarted gets another chance.
func runWaitsForRestart(u user) {
	u.failChecks(func(k driver.Key) bool { return k.Restarts == 0 })
	u.runs(0, fakeTask("web", upCheck("restart_after = 10")))
	u.shows("1 of 1 instances healthy", "unhealthy: check up: ")
}

func runGivesUpOnUnhealthyInstance(u user) {
	u.failChecks(anyInstance)
	web := fakeTask("web", upCheck(), `config { lines = 1 }`, `update { healthy_deadline = "2m" }`)
	u.takes(120, 126, func() { u.runs(2, web) })
	u.shows("web[0] may still be starting: it has ",
		"left to become healthy (healthy_deadline). Press Ctrl-C to detach",
		"running: unhealthy: check up: ", "Last output from web[0]\n    out 1\n")

	// Without a deployment, the deadline holds too.
	status := u.job("web")
	status.Deployment = nil
	r := readiness.Judge(status, readiness.Facts{Now: time.Now().Add(readiness.ProgressTimeout)})
	if r.State != api.ReadinessFailed || !strings.Contains(r.Summary, "but 0 of 1 instances are healthy") {
		u.t.Errorf("without a deployment: %+v", r)
	}
}

// There is no point in waiting for healthy_deadline if the program is up and listens on another port.
func runGivesUpOnProgramThatListensElsewhere(u user) {
	const message = "check up: listens on 127.0.0.1:3000, but Cube calls it on port 8080"
	u.failChecks(anyInstance)
	u = u.through(editJobs(u.c.Up(), func(s *api.JobStatus) { // The fake driver has no sockets.
		for _, a := range s.Allocations {
			a.ListensElsewhere, a.Message = true, message
		}
		s.Readiness = readiness.Judge(s, readiness.Facts{Now: time.Now()})
	}))
	wait := readiness.ElsewhereTimeout.Seconds()
	u.takes(wait, wait+readiness.ProgressTimeout.Seconds(), func() { u.runs(2, fakeTask("web", upCheck())) })
	u.shows(message)
}

func TestRunReportsFailures(t *testing.T) {
	withScenarios(t, 1, runMissingImage, runCrashLoop, runWaitsForDependency, runFailedUpdate, runWaitsForSlowLogs)
}

func runMissingImage(u user) {
	for name, delay := range map[string]string{"quick": `"1s"`, "slow": `"1m"`} {
		source := fakeTask(name, `config { start_error = "no such image" }`, hclBlock("restart", "delay = "+delay))
		u.takes(0, 15, func() { u.runs(2, source) })
		u.shows(name+"[0]: start failed: no such image", "was submitted, but 0 of")
	}
}

func runWaitsForSlowLogs(u user) {
	u = u.through(onLogs{u.c.Up(), func(ctx context.Context, _ string, _ api.LogRequest) (io.ReadCloser, error) {
		select {
		case <-ctx.Done():
			return nil, ctx.Err()
		case <-time.After(15 * time.Second):
			return io.NopCloser(strings.NewReader("no database\n")), nil
		}
	}})
	u.runs(2, fakeTask("busy", crashLoop, hclBlock("restart", "attempts = 9", `delay = "1s"`)))
	u.shows("Last output from busy[0]\n    no database\n")
}

// A crash loop is reported within seconds, not minutes.
func runCrashLoop(u user) {
	for _, kind := range []string{"service", "batch"} {
		u := u.through(onLogs{u.c.Up(), func(context.Context, string, api.LogRequest) (io.ReadCloser, error) {
			return io.NopCloser(strings.NewReader("panic: no \x1b[2Jdatabase\n")), nil
		}})
		source := fakeTask(kind, `type = "`+kind+`"`, crashLoop, hclBlock("restart", "attempts = 9", `delay = "1s"`))
		u.takes(15, 26, func() { u.runs(2, source) }) // five crashes, with pauses of about 1, 2, 4 and 8 seconds
		u.shows("on n1: restarting (restart 1): ", "[0]  n1  restarting  version 1\n", "was submitted, but 0 of 1",
			"    "+kind+"[0]: exit code 1", "Cube will keep trying to start the missing instances",
			"Last output from "+kind+"[0]\n    panic: no \\x1b[2Jdatabase\n")
	}
}

// A task that keeps crashing until its dependency is up is not reported as a crash loop.
func runWaitsForDependency(u user) {
	defer u.after(0, func(user) {
		for range 20 {
			u.idles(time.Second)
			u.crash(func(k driver.Key) bool { return k.Restarts < readiness.MaxCrashes-1 })
		}
	})()
	u.runs(0, fakeTask("web"), "-verbose")
	u.shows("running (restart 4)")
}

// If the first instance of an update fails, the others keep running. Messages from the older version are no reasons.
func runFailedUpdate(u user) {
	update := hclBlock("update", "auto_revert = false", `order = "stop-first"`)
	u.runs(0, fakeTask("web", "count = 2", update))
	u.runs(2, fakeTask("web", "count = 2", update, crashLoop), "-timeout=1m")
	u.shows("]: exit code 1", "Still running an older version: 1 instance", "\nTo roll back: cube task revert web 2\n")
	if text := u.stdout.String(); strings.Contains(text[strings.LastIndex(text, "==>"):], "stopped") {
		u.t.Errorf("what has ended is no reason:\n%s", text)
	}
}

func TestRunBatchJob(t *testing.T) {
	withScenarios(t, 1, runOutlastsTheDefaultTimeout, runNewVersionOfBatchJob, runWaitsForOneReschedule)
}

func runOutlastsTheDefaultTimeout(u user) {
	source := hclBlock(`job "report"`, batchType, fakeTask("a", succeeds), fakeTask("b", `config { run_for = "6m" }`))
	u.takes(360, 362, func() { u.runs(0, source) })
	u.shows("is complete")
}

// Instances that completed under version 1 of a batch job don't count toward version 2.
func runNewVersionOfBatchJob(u user) {
	source := ""
	for _, seconds := range []float64{2, 3, 4} {
		source = fakeTask("sum", batchType, fmt.Sprintf(`config { run_for = "%vs" }`, seconds))
		u.takes(seconds, seconds+1, func() { u.runs(0, source) })
	}
	u.runs(0, source)
	u.shows(`No changes: job "sum"`, `Job "sum" version 3 is complete`)
}

func runWaitsForOneReschedule(u user) {
	twice := hclBlock("reschedule", "attempts = 2", `delay = "40s"`)
	defer u.after(time.Second, func(user) { u.crash(anyInstance) })()
	u.takes(41, 45, func() { u.runs(0, fakeTask("lucky", batchType, noRestarts, twice, `config { run_for = "2s" }`)) })
	u.shows("; rescheduling at ", " UTC (attempt 1 of 2)")
	u.takes(41, 50, func() { u.runs(2, fakeTask("unlucky", batchType, noRestarts, twice, exits3)) })
	u.shows("exit code 3", " UTC (attempt 1 of 2)")
}

func TestStop(t *testing.T) {
	withScenarios(t, 1, stopWaitsForAllInstances, stopPurgesOnlyWhatHasStopped, stopOneInstance)
}

func stopWaitsForAllInstances(u user) {
	u.runs(0, fakeTask("web", "count = 2", slowStop))
	u = u.steady()
	u.takes(3, 4, func() { u.types(0, "stop", "web") })
	goldenRun(u.t, "stop_pipe", u.stdout.String())
	u.types(0, "task", "stop", "web")
	if got := u.stdout.String(); !strings.HasSuffix(got, "Job \"web\" is stopped\n") || strings.Count(got, "\n") != 1 {
		u.t.Errorf("got %q, want one line without an evaluation", got)
	}
}

func stopPurgesOnlyWhatHasStopped(u user) {
	u.runs(0, fakeTask("web", slowStop))
	u.types(1, "stop", "web", "-purge", "-detach")
	u.types(2, "stop", "web", "-purge", "-timeout=1s")
	u.shows(`Timed out after 1s: job "web" has not stopped yet`, "web[0] on n1 is ")
	u.types(0, "stop", "web", "-purge")
	u.shows(`Job "web" has stopped`, `Job "web" has been purged`)
	u.refuses(1, map[string]string{"status web": "not found"})
}

func stopOneInstance(u user) {
	u.runs(0, fakeTask("web", "count = 2", slowStop))
	u.takes(3, 10, func() { u.types(0, "alloc", "stop", u.job("web").Allocations[1].ID[:7]) })
	u.shows("Instance web[1] has stopped")
}

func TestInvalidTimeout(t *testing.T) {
	for _, timeout := range []string{"0s", "-1s", "soon"} {
		p := newTerminal(t, nil)
		p.cube(1, "run", "-timeout="+timeout, "web.hcl")
		p.complains("for flag -timeout: must be a duration such as 90s or 10m")
	}
}

func TestRunSendsSourceAndVariables(t *testing.T) {
	var submitted api.Submission
	p := newTerminal(t, onRegister{nil,
		func(_ context.Context, s api.Submission, _ api.WriteMeta) (*api.Registered, error) {
			submitted = s
			return nil, api.Errorf(api.CodeInvalid, "the file has no tasks")
		}})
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
	p.cube(1, "run", "-", "-var-file", first, "-var-file", second, "-var", "one=flag=1")
	if got, want := fmt.Sprint(submitted.Variables), "map[four: one:flag=1 three:env two:3]"; got != want {
		t.Errorf("variables %s, want %s", got, want)
	}
	if submitted.Source != source || submitted.FileName != "<stdin>" {
		t.Errorf("submitted %+v", submitted)
	}
}

// Parser errors have several lines. They are printed unchanged, except for control characters.
func TestRunInvalidFile(t *testing.T) {
	const problem = "web.hcl:3:5: unknown key \"imgae\"; did you mean \"image\"?\n\n  3 |     imgae = "
	p := newTerminal(t, onRegister{nil, func(context.Context, api.Submission, api.WriteMeta) (*api.Registered, error) {
		return nil, api.Errorf(api.CodeInvalid, problem+"\"\x1b[2J\"\n")
	}})
	p.cube(1, "run", webFile(t))
	p.complains(problem + "\"\\x1b[2J\"\n")
}

func TestDefaultTimeoutSparesSlowWork(t *testing.T) {
	withCluster(t, 1, func(u user) {
		c, began, failed := u.c.Up(), time.Now(), false
		election := func(ctx context.Context, name string, q api.Query) (*api.JobStatus, api.ReadMeta, error) {
			if time.Since(began) > 5*time.Minute && !failed { // the default -timeout
				failed = true
				return nil, api.ReadMeta{}, api.Errorf(api.CodeNoLeader, "no leader")
			}
			return c.Job(ctx, name, q)
		}
		late := u.through(onJob{c, election})
		late.runs(0, fakeTask("slow", `kill_timeout = "6m"`, `config { ignore_signal = true }`,
			hclBlock("update", `min_healthy_time = "7m"`, `healthy_deadline = "8m"`)))
		late.shows("Reconnected to the servers")
		u.takes(360, 420, func() { u.types(0, "stop", "slow") })
	})
}
