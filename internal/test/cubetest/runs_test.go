package cubetest

import (
	"context"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"cube/api"
	"cube/internal/test/memnet"
	"cube/internal/test/tier"
)

// batchTask returns a batch task whose instances take as long as runFor says.
func batchTask(name, runFor, body string) string {
	return fmt.Sprintf("task %q {\ntype = \"batch\"\ndriver = \"fake\"\nconfig { run_for = %q }\n%s\n}\n", name, runFor,
		body)
}

func withNodes(t *testing.T, servers, nodes int, test func(*testing.T, *Cluster)) {
	memnet.Bubble(t, func(t *testing.T) {
		c := New(t, servers, nodes)
		c.NodesReady(nodes, time.Minute)
		test(t, c)
	})
}

// launchRun dispatches the job "piece". A request with an ID is safe to repeat.
func (c *Cluster) launchRun(r api.DispatchRequest) (name string) {
	c.t.Helper()
	c.Eventually("the dispatch is accepted", time.Minute, func(ctx context.Context) error {
		out, err := c.Up().DispatchJob(ctx, "piece", r, api.WriteMeta{})
		if err == nil {
			name = out.Jobs[0].Name
		}
		return err
	})
	return name
}

// awaitRuns waits until the runs of "piece" have the given statuses, newest first.
func (c *Cluster) awaitRuns(want string) (runs []api.Run) {
	c.t.Helper()
	c.Eventually("the runs are "+want, 10*time.Minute, func(ctx context.Context) (err error) {
		runs, _, err = c.Up().JobRuns(ctx, "piece", api.Query{})
		var got []string
		for _, r := range runs {
			got = append(got, r.Status)
		}
		if strings.Join(got, " ") != want {
			return fmt.Errorf("%+v, %v", runs, err)
		}
		return nil
	})
	return runs
}

func (c *Cluster) instancesOnEngines() (n int) {
	for _, a := range c.Clients {
		n += a.Instances()
	}
	return n
}

func TestJobArrayIsNoProblemWhileItWaits(t *testing.T) {
	withNodes(t, 1, 2, func(t *testing.T, c *Cluster) {
		c.Submit(batchTask("array", "10s", "count = 50\nparallel = 3"))
		c.Runs("array", 3, time.Minute)
		for range 1000 {
			job, _, err := c.Up().Job(t.Context(), "array", api.Query{})
			WantCode(t, err, "")
			if job.Summary.Status == api.JobComplete {
				if len(job.Allocations) != 50 || job.Summary.Counts.Complete != 50 {
					t.Errorf("%d instances have run: %+v", len(job.Allocations), job.Summary)
				}
				return
			}
			cluster, _, err := c.Up().ClusterStatus(t.Context(), api.Query{})
			WantCode(t, err, "")
			for _, p := range cluster.Problems {
				if p.Object == api.ProblemJob {
					t.Fatal(p)
				}
			}
			if n := c.instancesOnEngines(); n > 3 || job.Summary.Status != api.JobRunning ||
				job.Readiness.State != api.ReadinessWaiting || len(job.Evaluation.Explanations) > 0 {
				t.Fatalf("%d instances run: %+v, %+v", n, job.Summary, job.Readiness)
			}
			time.Sleep(time.Second)
		}
		t.Fatal("the array has not completed")
	})
}

func TestRunsTakeTurns(t *testing.T) {
	withNodes(t, 1, 1, func(t *testing.T, c *Cluster) {
		limit := func(n int) { c.Submit(batchTask("piece", "1m", fmt.Sprintf("parameterized { parallel = %d }", n))) }
		stop := func(name string) {
			_, err := c.Up().StopJob(t.Context(), name, api.StopRequest{}, api.WriteMeta{})
			WantCode(t, err, "")
		}
		limit(1)
		var names []string
		for range 4 {
			names = append(names, c.launchRun(api.DispatchRequest{Wait: time.Second}))
		}
		c.awaitRuns("queued queued queued running")
		job, _, _ := c.Up().Job(t.Context(), names[3], api.Query{})
		if r := job.Readiness; r.State != api.ReadinessWaiting || r.Ready != 0 {
			t.Errorf("a queued run is %+v", r)
		}
		stop(names[1])
		stop("piece")
		if r := c.awaitRuns("queued queued stopped complete")[0]; !strings.Contains(r.Message, "started again") {
			t.Errorf("the queue of a stopped job says %q", r.Message)
		}
		limit(2)
		c.awaitRuns("running running stopped complete")
		_, err := c.Up().RestartJob(t.Context(), names[0], api.RestartRequest{}, api.WriteMeta{})
		WantCode(t, err, "")
		c.awaitRuns("running running stopped queued")
		c.awaitRuns("complete complete stopped complete")
	})
}

// TestEachResultArrivesOnce reads results while runs are dispatched and stopped, and while leaders crash.
func TestEachResultArrivesOnce(t *testing.T) {
	tier.Slow(t)
	withNodes(t, 3, 2, func(t *testing.T, c *Cluster) {
		c.Submit(batchTask("piece", "3s", "parameterized { parallel = 3 }"))
		seen, q := map[string]bool{}, api.Query{Wait: time.Second}
		read := func() {
			runs, meta, err := c.Up().JobResults(t.Context(), "piece", q)
			if err == nil {
				q.Index = meta.Index
			}
			for _, r := range runs {
				if seen[r.ID] || (r.Status != api.JobComplete && r.Status != api.JobDead) {
					t.Errorf("seen before: %t, %+v", seen[r.ID], r)
				}
				seen[r.ID] = true
			}
			if n := c.instancesOnEngines(); n > 3 {
				t.Fatalf("%d runs go at once", n)
			}
		}
		const pieces = 40
		random := rand.New(rand.NewPCG(1, 2))
		for i := range pieces {
			name := c.launchRun(api.DispatchRequest{ID: fmt.Sprint(i), Node: "n1"})
			switch {
			case i%15 == 14:
				leader := c.Leader()
				leader.Crash()
				read()
				leader.Return()
			case random.IntN(5) == 0:
				_, _ = c.Up().StopJob(t.Context(), name, api.StopRequest{}, api.WriteMeta{})
			case random.IntN(2) == 0:
				read()
			}
			if again := c.launchRun(api.DispatchRequest{ID: fmt.Sprint(i), Node: "n2"}); again != name {
				t.Errorf("piece %d has the runs %s and %s", i, name, again)
			}
		}
		for range 100 {
			read()
		}
		if len(seen) != pieces {
			t.Errorf("%d of %d results have arrived", len(seen), pieces)
		}
	})
}

func TestTheLatestResultsAreKept(t *testing.T) {
	withNodes(t, 1, 1, func(t *testing.T, c *Cluster) {
		c.Submit(batchTask("piece", "1m", "parameterized { keep = 2 }"))
		slow := c.launchRun(api.DispatchRequest{})
		_, meta, _ := c.Up().JobResults(t.Context(), "piece", api.Query{})
		c.Submit(batchTask("piece", "1s", "parameterized { keep = 2 }"))
		for range 3 {
			c.launchRun(api.DispatchRequest{})
		}
		if runs := c.awaitRuns("complete complete"); runs[1].Name != slow || *runs[1].ExitCode != 0 {
			t.Errorf("the run that finished last is gone: %+v", runs)
		}
		_, _, err := c.Up().JobResults(t.Context(), "piece", api.Query{Index: meta.Index})
		WantCode(t, err, api.CodeTooOld)
	})
}

func TestRunOnANodeThatDies(t *testing.T) {
	withNodes(t, 1, 3, func(t *testing.T, c *Cluster) {
		c.Submit(batchTask("piece", "1h", "parameterized {}"))
		c.launchRun(api.DispatchRequest{Node: "n2", Wait: time.Minute})
		c.launchRun(api.DispatchRequest{Node: "n2", Wait: time.Hour})
		c.awaitRuns("running running")
		time.Sleep(2 * time.Minute) // The wait begins anew when the node dies.
		c.Clients[1].Crash()
		died := time.Now()
		r := c.awaitRuns("unhealthy failed")[1]
		if !r.NotPlaced || r.Node != "n2" || !strings.Contains(r.Message, "down") || time.Since(died) < time.Minute {
			t.Errorf("after %s: %+v", time.Since(died), r)
		}
		if offers, _, _ := c.Up().JobOffers(t.Context(), "piece", api.Query{}); len(offers.Nodes) != 2 {
			t.Errorf("a dead node is offered: %+v", offers)
		}
		c.Clients[1].Return()
		c.awaitRuns("running failed")
		time.Sleep(time.Minute)
		if n := c.instancesOnEngines(); n != 1 {
			t.Errorf("%d instances run", n)
		}
	})
}

func TestAChosenNodeDoesNotSplitData(t *testing.T) {
	withNodes(t, 1, 2, func(t *testing.T, c *Cluster) {
		c.Submit(batchTask("piece", "1s", "parameterized {}\nvolume \"data\" { destination = \"/data\" }"))
		c.launchRun(api.DispatchRequest{Node: "n2"})
		c.awaitRuns("complete")
		c.launchRun(api.DispatchRequest{Node: "n1", Wait: time.Second})
		if r := c.awaitRuns("failed complete")[0]; !r.NotPlaced || !strings.Contains(r.Message, "n2") {
			t.Errorf("away from its data, the run is %+v", r)
		}
		offers, _, _ := c.Up().JobOffers(t.Context(), "piece", api.Query{})
		if len(offers.Nodes) != 1 || offers.Nodes[0].Node != "n2" {
			t.Errorf("the offers are %+v", offers)
		}
	})
}

func TestResultsCannotFillTheNamespace(t *testing.T) {
	withNodes(t, 1, 1, func(t *testing.T, c *Cluster) {
		_, err := c.Up().SetQuota(t.Context(), api.DefaultNamespace, api.Quota{Stored: new(int64(1))}, api.WriteMeta{})
		WantCode(t, err, "")
		c.Submit(batchTask("piece", "1s", "parameterized {}"))
		large := api.DispatchRequest{Payload: make([]byte, api.MaxPayload)}
		for i := 0; i < 100 && err == nil; i++ {
			_, err = c.Up().DispatchJob(t.Context(), "piece", large, api.WriteMeta{})
			time.Sleep(time.Second)
		}
		WantWords(t, err, "Lower keep")
		c.Submit(batchTask("piece", "1s", "parameterized { keep = 20 }"))
		c.launchRun(large)
	})
}

func TestCorrectedArrayForgetsItsFailures(t *testing.T) {
	withNodes(t, 1, 1, func(t *testing.T, c *Cluster) {
		file := batchTask("array", "1m",
			"count = 4\nparallel = 1\nrestart { attempts = 0 }\nreschedule { attempts = 0 }")
		shows := func(after time.Duration, status string, counts api.PhaseCounts) {
			t.Helper()
			time.Sleep(after)
			job, _, _ := c.Up().Job(t.Context(), "array", api.Query{})
			if job.Summary.Status != status || job.Summary.Counts != counts {
				t.Errorf("the array is %+v", job.Summary)
			}
		}
		c.Submit(strings.Replace(file, `{ run_for = "1m" }`, "{\nrun_for = \"1s\"\nexit_code = 1\n}", 1))
		shows(time.Minute, api.JobFailed, api.PhaseCounts{Failed: 4})
		c.Submit(file)
		shows(90*time.Second, api.JobRunning, api.PhaseCounts{Complete: 1, Running: 1, Queued: 2})
		shows(5*time.Minute, api.JobComplete, api.PhaseCounts{Complete: 4})
		_, err := c.Up().RestartJob(t.Context(), "array", api.RestartRequest{}, api.WriteMeta{})
		WantCode(t, err, "")
		shows(30*time.Second, api.JobRunning, api.PhaseCounts{Running: 1, Queued: 3})
	})
}

// TestARunStartsAfreshFromTheQueue checks that neither a timeout nor a secret dates from the dispatch.
func TestARunStartsAfreshFromTheQueue(t *testing.T) {
	withNodes(t, 1, 1, func(t *testing.T, c *Cluster) {
		setSecret := func(value string) {
			_, err := c.Up().SetSecret(t.Context(), "key", []byte(value), api.WriteMeta{})
			WantCode(t, err, "")
		}
		setSecret("old")
		c.Submit(`job "piece" {
			type = "batch"
			parameterized { parallel = 1 }
			task "first" {
				driver = "fake"
				env    = { KEY = secret("key") }
				config { run_for = "5s" }
			}
			task "second" {
				driver = "fake"
				config { run_for = "2m" }
				depends_on "first" {
					condition = "complete"
					timeout   = "1m"
				}
			}
		}`)
		c.launchRun(api.DispatchRequest{})
		queued := c.launchRun(api.DispatchRequest{})
		setSecret("new")
		c.awaitRuns("complete complete")
		if run, _, _ := c.Up().Job(t.Context(), queued, api.Query{}); run.Job.SecretVersions()["key"] != 2 {
			t.Errorf("the run had the secrets %v", run.Job.SecretVersions())
		}
	})
}

func TestResultsOutlastWhatHappensLater(t *testing.T) {
	tier.Slow(t)
	withNodes(t, 1, 3, func(t *testing.T, c *Cluster) {
		ctx, w := t.Context(), api.WriteMeta{}
		c.Submit(batchTask("piece", "1m", "parameterized { parallel = 1 }"))
		_, unread, _ := c.Up().JobResults(ctx, "piece", api.Query{})
		request := api.DispatchRequest{Node: "n2", ID: "a"}
		first := c.launchRun(request)
		c.launchRun(api.DispatchRequest{Node: "n2"})
		c.launchRun(api.DispatchRequest{})
		c.awaitRuns("queued running complete")
		c.Clients[1].Crash()
		c.awaitRuns("queued unhealthy complete")
		_, err := c.Up().RemoveNode(ctx, "n2", api.NodeRemoval{Force: true}, w)
		WantCode(t, err, "")
		c.awaitRuns("complete failed complete")
		if again := c.launchRun(request); again != first {
			t.Errorf("a repetition has launched %s", again)
		}

		_, err = c.Up().StopJob(ctx, first, api.StopRequest{}, w)
		WantCode(t, err, "")
		c.rebuildFrom(saveSnapshot(t, c))
		c.resume()
		time.Sleep(time.Minute)
		if r := c.awaitRuns("complete failed complete")[1]; !r.NotPlaced || !strings.Contains(r.Message, "removed") {
			t.Errorf("the run on the removed node is %+v", r)
		}
		WantCode(t, c.Up().PurgeJob(ctx, first, w), "")
		_, _, err = c.Up().JobResults(ctx, "piece", api.Query{Index: unread.Index})
		WantCode(t, err, api.CodeTooOld)
	})
}

func TestBadArraysAndRunsAreRefused(t *testing.T) {
	withNodes(t, 1, 1, func(t *testing.T, c *Cluster) {
		ctx, w := t.Context(), api.WriteMeta{}
		const task = "task \"a\" {\ndriver = \"fake\"\ncount = 4\nparallel = 2\n}\n"
		for file, want := range map[string]string{
			task: `parallel needs type = "batch"`,
			"job \"a\" {\ntype = \"batch\"\ntogether = true\n" + task + "}": "cannot set parallel",
			batchTask("a", "1s", "count = 10001\nparallel = 2"):             "at most 10000",
			batchTask("a", "1s", "parallel = 2\nparameterized {}"):          "move parallel",
		} {
			_, err := c.Up().RegisterJobs(ctx, api.Submission{Source: file}, w)
			WantWords(t, err, want)
		}
		c.Submit(batchTask("array", "1h", "count = 4\nparallel = 2"))
		_, err := c.Up().ScaleJob(ctx, "array", api.ScaleRequest{Count: 10001}, w)
		WantWords(t, err, "at most 10000")
		c.Submit(strings.Replace(batchTask("piece", "1s", "parameterized {}"), "batch", "sysbatch", 1))
		_, err = c.Up().DispatchJob(ctx, "piece", api.DispatchRequest{Node: "n1"}, w)
		WantWords(t, err, "runs on every node")
		c.launchRun(api.DispatchRequest{})
		c.awaitRuns("complete")
	})
}

func TestChangingParallelRepeatsNoWork(t *testing.T) {
	withNodes(t, 1, 1, func(t *testing.T, c *Cluster) {
		c.Submit(batchTask("array", "1m", "count = 8\nparallel = 1"))
		time.Sleep(90 * time.Second)
		c.Submit(batchTask("array", "1m", "count = 8\nparallel = 3"))
		time.Sleep(10 * time.Second)
		raised := c.instancesOnEngines()
		_, err := c.Up().RevertJob(t.Context(), "array", api.RevertRequest{To: "1"}, api.WriteMeta{})
		WantCode(t, err, "")
		time.Sleep(80 * time.Second)
		if reverted := c.instancesOnEngines(); raised != 3 || reverted != 1 {
			t.Errorf("%d instances ran after the change, and %d after its revert", raised, reverted)
		}
		time.Sleep(5 * time.Minute)
		job, _, _ := c.Up().Job(t.Context(), "array", api.Query{})
		if job.Summary.Status != api.JobComplete || len(job.Allocations) != 8 {
			t.Errorf("%d instances have run: %+v", len(job.Allocations), job.Summary)
		}
	})
}
