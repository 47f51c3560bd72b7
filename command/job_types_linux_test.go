package command

import (
	"slices"
	"strings"
	"testing"
	"time"

	"cube/api"
)

// planOf shows the plan for a task file that changes something.
func (u user) planOf(source string) {
	u.t.Helper()
	u.types(1, "task", "plan", u.saves(u.t.TempDir(), "job.hcl", source))
}

// instancesOf returns the instances of a job that are in a phase, in the order of their nodes' names.
func (u user) instancesOf(job string, phase api.Phase) []*api.Allocation {
	u.t.Helper()
	all, _, err := u.c.Up().JobAllocations(u.t.Context(), job, api.Query{})
	if err != nil {
		u.t.Fatal(err)
	}
	all = slices.DeleteFunc(all, func(a *api.Allocation) bool { return a.Phase != phase })
	slices.SortFunc(all, func(a, b *api.Allocation) int { return strings.Compare(a.NodeName, b.NodeName) })
	return all
}

// hasInstancesOn checks where a job's instances in a phase are, and returns them. nodes is like "n1 n1 n2".
func (u user) hasInstancesOn(job string, phase api.Phase, nodes string) []*api.Allocation {
	u.t.Helper()
	all := u.instancesOf(job, phase)
	var got []string
	for _, a := range all {
		got = append(got, a.NodeName)
	}
	if !slices.Equal(got, strings.Fields(nodes)) {
		u.t.Fatalf("%s is %s on %q, want %q", job, phase, got, nodes)
	}
	return all
}

// crashesServer crashes the only server, and waits until the cluster works again.
func (u user) crashesServer() {
	u.c.Servers[0].Crash()
	u.c.Servers[0].Return()
	u.c.Leader()
	u.c.NodesReady(len(u.c.Clients), time.Minute)
}

func TestJobTypes(t *testing.T) {
	withScenarios(t, 2, systemJobFollowsEligibility, sysbatchJobReachesALateNode, instanceRunsTooLong,
		scheduleOutlastsTheServer, periodicJobRunsNow, dispatchIsRefused, jobListHidesEarlierRuns,
		eachFailedRunHasItsReason)
}

func systemJobFollowsEligibility(u user) {
	u.types(0, "node", "eligibility", "-disable", "n2")
	u.runs(0, fakeTask("logs", systemType))
	first := u.hasInstancesOn("logs", api.PhaseRunning, "n1")
	u.types(0, "node", "eligibility", "-enable", "n2")
	u.idles(15 * time.Second)
	before := u.hasInstancesOn("logs", api.PhaseRunning, "n1 n2")
	if before[0].ID != first[0].ID {
		u.t.Error("the second node has replaced the first one's instance")
	}

	// An ineligible node keeps its instance, which isn't updated.
	u.types(0, "node", "eligibility", "-disable", "n2")
	changed := fakeTask("logs", systemType, `env = { EDIT = "2" }`)
	u.planOf(changed)
	u.shows("logs: 1 unchanged, 1 replaced")
	u.runs(0, changed)
	u.shows("1 of 1 instances running")
	after := u.hasInstancesOn("logs", api.PhaseRunning, "n1 n2")
	if after[0].ID == before[0].ID || after[1].ID != before[1].ID {
		u.t.Error("the update must replace the instance on n1, and keep the one on n2")
	}
	u.types(0, "task", "explain", "logs")
	u.shows("Nodes for logs (runs on 2 nodes)", "already has an instance")
	u.refuses(1, map[string]string{"task scale logs 5": "one instance on every node"})
	u.types(0, "node", "eligibility", "-enable", "n2")
}

func sysbatchJobReachesALateNode(u user) {
	u.types(0, "node", "eligibility", "-disable", "n2")
	u.runs(0, fakeTask("sweep", `type = "sysbatch"`, succeeds))
	u.hasInstancesOn("sweep", api.PhaseComplete, "n1")
	u.types(0, "node", "eligibility", "-enable", "n2")
	u.comesToShow("2/2", "task", "status", "sweep")
	u.idles(5 * time.Second)
	u.hasInstancesOn("sweep", api.PhaseComplete, "n1 n2")
}

// An instance that exceeds its max_run_duration is killed, and only restarts if its policy says so.
func instanceRunsTooLong(u user) {
	for restarts, test := range []struct{ job, policy, says string }{
		{"once", "", "once[0]: exceeded max_run_duration (1s)"},
		{"twice", hclBlock("restart", "attempts = 1", `delay = "1s"`, `mode = "fail"`),
			"twice[0]: exceeded max_run_duration (1s); failed 2 times in 24h, giving up"},
	} {
		u.runs(2, fakeTask(test.job, batchType, `max_run_duration = "1s"`, slowStop, test.policy))
		u.shows(test.says)
		if failed := u.instancesOf(test.job, api.PhaseFailed); len(failed) != 1 || failed[0].Restarts != restarts {
			u.t.Errorf("want one failed instance with %d restarts, got %+v", restarts, failed)
		}
		for _, n := range u.c.Clients {
			if _, running := n.Engine.Count(); running > 0 {
				u.t.Errorf("%d instances still run on %s", running, n.Name)
			}
		}
	}
}

func scheduleOutlastsTheServer(u user) {
	at := func(cron string) string {
		return fakeTask("backup", batchType,
			hclBlock("periodic", `crons = ["`+cron+`"]`, `time_zone = "Europe/Berlin"`))
	}
	u.planOf(at("30 2 29 2 *"))
	u.shows("First run: 2000-02-29 02:30 CET")
	u.runs(0, at("30 2 29 2 *"))
	u.shows("Next run at 2000-02-29 02:30 CET")
	u.types(0, "task", "status", "-verbose", "backup")
	u.shows("2004-02-29 02:30 CET")
	u.planOf(at("30 2 1 7 *"))
	u.shows(`crons: ["30 2 29 2 *"] => ["30 2 1 7 *"]`)
	u.runs(0, at("30 2 1 7 *"))

	u.crashesServer()
	u.types(0, "task", "status", "backup")
	u.shows("waiting", "Next run = 2000-07-01 02:30 CEST")
	if launches := u.job("backup").Launches; launches.Total() != 0 {
		u.t.Errorf("the job has run before its time: %+v", launches)
	}
	u.runs(1, at("0 0 30 2 *"))
	u.complains(`"0 0 30 2 *" does not match any date`)
	u.runs(1, fakeTask("backup", batchType))
	u.complains("cannot be converted to or from a periodic")
}

func periodicJobRunsNow(u user) {
	u.runs(0, fakeTask("report", batchType, nightly, hclBlock("config", `run_for = "4s"`, "lines = 1")))
	u.types(0, "task", "dispatch", "-detach", "report")
	run := strings.TrimSpace(u.stdout.String())
	u.refuses(1, map[string]string{
		"task dispatch report":           run + " is still running, and runs must not overlap",
		"task dispatch -meta a=b report": `job "report" is periodic and does not accept a payload or meta`,
		"task restart report":            `job "report" has no instances of its own: restart one of its child jobs`,
	})
	u.comesToShow("Runs: 1 complete", "task", "status", "report")
	u.types(0, "task", "logs", "report")
	u.shows("out 1")
	u.types(0, "task", "dispatch", "report")
	u.types(0, "task", "status", "report")
	u.shows("Runs: 2 complete", run, "Next run = 2000-01-01 02:30 UTC")
}

func eachFailedRunHasItsReason(u user) {
	var failures []string
	for _, code := range []string{"3", "4", "0"} {
		u.runs(0, fakeTask("report", batchType, nightly, noRestarts, "reschedule { attempts = 0 }",
			hclBlock("config", `run_for = "1s"`, "exit_code = "+code)))
		u.types(0, "task", "dispatch", "-detach", "report")
		if code != "0" {
			failures = append(failures, "run "+strings.TrimSpace(u.stdout.String())+" failed: exit code "+code)
		}
		u.idles(time.Minute)
	}
	u.types(0, "task", "runs", "report")
	u.shows("exit code 3", "exit code 4", "3 runs: 1 complete, 2 failed")
	u.types(0, "task", "timeline", "report")
	u.shows(failures...)
	if n := strings.Count(u.stdout.String(), " failed: "); n != len(failures) {
		u.t.Errorf("the timeline has %d failures:\n%s", n, u.stdout.String())
	}
}

func dispatchIsRefused(u user) {
	u.planOf(resizeTask(batchType, succeeds))
	u.shows("Runs only when dispatched: cube task dispatch resize")
	u.runs(0, resizeTask(batchType, succeeds))
	run := u.resizes(0, "-id", "photo-17")
	dispatch := "task dispatch resize -payload " + writePayload(u.t, 5) + " -meta size=1"
	u.refuses(1, map[string]string{
		"task dispatch none":       `job "none" not found`,
		dispatch + " -id photo-17": `id "photo-17" was already used for a different request`,
	})
	large := api.DispatchRequest{Payload: make([]byte, api.MaxPayload+1), Meta: map[string]string{"size": "1"}}
	_, err := u.c.Up().DispatchJob(u.t.Context(), "resize", large, api.WriteMeta{})
	if api.CodeOf(err) != api.CodeTooLarge {
		u.t.Errorf("an oversized payload: %v", err)
	}
	u.types(0, "task", "timeline", "resize")
	u.shows("started "+run+" by ", `: dispatched as "photo-17"; metadata: size`)
	if strings.Count(u.stdout.String(), " started ") != 1 {
		u.t.Errorf("a refused request has started a run:\n%s", &u.stdout)
	}
	u.types(0, "stop", "resize")
	u.refuses(1, map[string]string{dispatch: `job "resize" is stopped: start it with 'cube task run' first`})
}

func jobListHidesEarlierRuns(u user) {
	u.runs(0, fakeTask("tick", batchType, succeeds, "parameterized {}"))
	for range 3 {
		u.types(0, "task", "dispatch", "tick")
	}
	u.types(0, "status")
	u.shows("2 earlier runs not shown")
	u.types(0, "status", "-all")
	if strings.Count(u.stdout.String(), "tick") != 4 {
		u.t.Errorf("status -all does not list the job and its three runs:\n%s", &u.stdout)
	}
	u.types(0, "stop", "-purge", "tick")
	u.types(0, "status", "-all")
	u.shows("No jobs")
}
