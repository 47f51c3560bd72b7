package command

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"cube/api"
)

func TestPeriodicJob(t *testing.T) {
	withCluster(t, 0, func(u user) {
		u.runs(0, fakeTask("web", batchType, nightly))
		u.shows(`Job "web" version 1 is registered. Next run at 2000-01-01 02:30 UTC, in 2h`)

		u = u.through(editJobs(u.c.Up(), func(s *api.JobStatus) {
			s.Job.Launched = &api.Launched{Time: time.Now().UTC(), Note: "missed: there was no leader"}
			s.Launches.Children = []api.JobSummary{{Name: "web-19991231-0230", Type: api.JobBatch,
				Status: api.JobComplete, Desired: 1, Counts: api.PhaseCounts{Complete: 1}}}
		}))
		u.types(0, "task", "status", "web")
		u.shows("30 2 * * * (UTC)", "not started: missed: there was no leader",
			"Next run = 2000-01-01 02:30 UTC, in 2h", "web-19991231-0230", "complete")
	})
}

func TestPeriodicJobIsJudgedByItsLastRun(t *testing.T) {
	withCluster(t, 1, func(u user) {
		u.runs(0, fakeTask("web", batchType, nightly, exits3, noRestarts, "reschedule { attempts = 0 }"))
		u.types(0, "status", "web")
		u.neverShows("Last run")
		u.idles(2 * time.Minute)
		u.types(2, "task", "dispatch", "web")
		u.types(0, "status", "web")
		u.shows("Last run = 2000-01-01 00:02 UTC")
		u.comesToShow("Jobs      = 1 failed\n", "cluster", "status")

		u.runs(0, fakeTask("web", batchType, nightly, succeeds))
		u.types(0, "task", "dispatch", "web")
		u.comesToShow("Jobs      = 1 waiting\n", "cluster", "status")
		u.neverShows("failed")
	})
}

func TestDispatch(t *testing.T) {
	withScenarios(t, 2, dispatchWaitsForTheEnd, dispatchFails, dispatchWaitsForCapacity, dispatchWaitsForEachNode,
		dispatchOnce, dispatchErrors, dispatchManyRuns)
}

// resizeTask is a parameterized job that requires a size.
func resizeTask(lines ...string) string {
	return fakeTask("resize", append(lines,
		hclBlock("parameterized", `payload = "required"`, `meta_required = ["size"]`, `meta_optional = ["speed"]`))...)
}

// resizes dispatches the job of resizeTask, and returns the name of the run.
func (u user) resizes(wantCode int, flags ...string) string {
	u.t.Helper()
	u.stdin.WriteString("{}\n")
	u.types(wantCode, append([]string{"task", "dispatch", "resize", "-meta", "size=3", "-payload", "-"}, flags...)...)
	return u.job("resize").Launches.Children[0].Name
}

func writePayload(t *testing.T, size int) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "payload")
	if err := os.WriteFile(path, make([]byte, size), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

func dispatchWaitsForTheEnd(u user) {
	u.runs(0, resizeTask(batchType, `config { run_for = "6m" }`)) // longer than other commands wait
	u.shows(`Job "resize" version 1 is registered. To run it: cube task dispatch resize -meta size=... -payload FILE`)
	var run string
	u.takes(360, 362, func() { run = u.resizes(0) })
	u.shows(`Started job "`+run+`"`, `Job "`+run+`" is complete`)
	u.types(0, "task", "status", run)
	u.shows("Parent", "resize", "Dispatched", "size=3, 3 bytes of payload")
}

func dispatchFails(u user) {
	u.runs(0, resizeTask(batchType, exits3, noRestarts, "reschedule { attempts = 0 }"))
	u.shows(`Job "`+u.resizes(2)+`" has failed`, "[0]: exit code 3")
}

func dispatchWaitsForCapacity(u user) {
	u.runs(0, fakeTask("hog", "count = 2", halfANode)+resizeTask(batchType, halfANode, succeeds))
	run := u.resizes(2, "-timeout", "20s")
	u.shows(`Timed out after 20s: job "` + run + `" version 1 has 0 of 1 instances complete`)
	defer u.after(6*time.Minute, func(other user) { other.types(0, "stop", "hog") })()
	u.shows(`Job "`+u.resizes(0)+`" is complete`, "memory")
}

// A dispatched job also waits for nodes that have no free capacity yet.
func dispatchWaitsForEachNode(u user) {
	u.runs(0, fakeTask("hog", halfANode)+resizeTask(`type = "sysbatch"`, halfANode, succeeds))
	defer u.after(30*time.Second, func(other user) { other.types(0, "stop", "hog") })()
	u.takes(30, 40, func() { u.shows(`Job "`+u.resizes(0)+`" is complete`, "not enough memory on 1 of 2 nodes") })
}

// With -id, a request runs only once.
func dispatchOnce(u user) {
	u.runs(0, resizeTask(batchType, succeeds))
	run := u.resizes(0, "-id", "one", "-detach")
	u.showsOnly(run + "\n")
	u.resizes(0, "-id", "one", "-detach")
	u.complains(`Job "` + run + `" was already started with this ID`)
	u.resizes(0, "-id", "one")
	u.shows("was already started with this ID", `Job "`+run+`" is complete`)
	u.resizes(0, "-id", "one", "-json")
	u.shows(`"Name": "`+run+`"`, `"Changed": false`)
}

func dispatchErrors(u user) {
	u.runs(0, resizeTask(batchType))
	for want, args := range map[string][]string{
		`Error dispatching "resize": job "resize" requires a payload`: {"-meta", "size=3"},
		`job "resize" requires these meta keys: size`:                 {"-payload", writePayload(u.t, 5)},
		`job "resize" does not accept the meta key "color". Accepted keys: size, speed`: {"-payload",
			writePayload(u.t, 5),
			"-meta", "color=red"},
		`the payload is too large: the limit is 16 KiB`: {"-payload",
			writePayload(u.t, api.MaxPayload+1)},
		`no such file or directory`:             {"-payload", "/no/such/file"},
		`must be in the form name=value`:        {"-meta", "size"},
		`must be a duration such as 90s or 10m`: {"-timeout", "soon"},
	} {
		u.types(1, append([]string{"task", "dispatch", "resize"}, args...)...)
		u.complains(want)
	}
	u.refuses(1, map[string]string{"task logs resize": "has not run yet. To run it now: cube task dispatch resize"})
}

// The status of a parameterized job counts all runs and lists the most recent ones. Its logs come from the latest run.
func dispatchManyRuns(u user) {
	u.runs(0, resizeTask(batchType, hclBlock("config", `run_for = "1s"`, "lines = 1")))
	run := u.resizes(0)
	u.types(0, "task", "logs", "resize")
	u.shows("out 1")
	u.complains("Showing the latest run, " + run + ". To see all runs, run 'cube task status resize'")

	u = u.through(editJobs(u.c.Up(), func(s *api.JobStatus) {
		s.Launches = &api.LaunchStatus{Counts: map[string]int{api.JobComplete: 30, api.JobRunning: 1, api.JobFailed: 2}}
		for n := range 33 {
			s.Launches.Children = append(s.Launches.Children,
				api.JobSummary{Name: fmt.Sprintf("resize-%08x", n+1), Type: api.JobBatch, Status: api.JobComplete})
		}
	}))
	u.types(0, "task", "status", "resize")
	u.shows("Payload", "required", "Meta required", "size", "Meta optional", "speed",
		"Runs: 30 complete, 2 failed, 1 running", "resize-0000000a",
		"23 older runs not shown. To see all, run 'cube task runs resize'")
}
