package command

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"cube/api"
)

func TestDeployments(t *testing.T) {
	withScenarios(t, 2, steerDeployments, oldInstanceOutlivesFailedUpdates, tasksStopInOrder, drainAfterFailedUpdate,
		failedUpdateStaysVisible, rollbackOfARunLeadsToTheCrash)
}

// reaches waits until the deployment of a job's version has a status.
func (u user) reaches(job string, version int, status api.DeploymentStatus) {
	u.t.Helper()
	u.comesToShow(fmt.Sprint(version, " ", status), "status", job, "-t",
		"{{with .Deployment}}{{.Version}} {{.Status}}{{end}}")
}

func steerDeployments(u user) {
	submit := func(edit, canaries int) {
		u.runs(0, fakeTask("shop", "count = 2", fmt.Sprintf(`env = { EDIT = "%d" }`, edit),
			hclBlock("update", fmt.Sprint("canary = ", canaries), `order = "start-first"`, "auto_revert = true",
				`min_healthy_time = "2s"`)), "-detach")
	}
	submit(1, 0)
	u.reaches("shop", 1, api.DeploymentSuccessful)

	submit(2, 1)
	u.comesToShow("waiting for promotion", "status", "shop")
	if placed := u.job("shop").Deployment.Tasks[0].Placed; placed != 1 {
		u.t.Errorf("%d canaries, want 1", placed)
	}
	u.types(0, "deployment", "promote", "shop")
	u.reaches("shop", 2, api.DeploymentSuccessful)

	submit(3, 0)
	u.types(0, "deployment", "pause", "shop")
	u.reaches("shop", 3, api.DeploymentPaused)
	u.types(0, "deployment", "resume", "shop")
	u.reaches("shop", 3, api.DeploymentSuccessful)

	submit(4, 1)
	u.types(0, "deployment", "fail", "shop")
	u.reaches("shop", 5, api.DeploymentSuccessful)
	u.types(0, "task", "history", "shop")
	u.shows("rolled back to version 3 because version 4 failed")
	u.c.Runs("shop", 2, time.Minute)
}

// An instance that has outlived its replacement is still the current one, and its logs are shown.
func oldInstanceOutlivesFailedUpdates(u user) {
	good := fakeTask("web", `port "http" {}`, "config { lines = 3 }")
	const first = "{{with index .Allocations 0}}{{.ID}} version {{.JobVersion}} replaced by [{{.ReplacedBy}}]{{end}}"
	u.runs(0, good)
	u.types(0, "status", "-t", first, "web")
	id := strings.Fields(u.stdout.String())[0]
	for i, repair := range []func(){
		func() { u.types(0, "task", "revert", "web") },
		func() { u.runs(0, good) },
	} {
		u.runs(0, fakeTask("web", `port "http" {}`, crashLoop, staysFailed), "-detach")
		u.comesToShow(fmt.Sprint("version ", 2*i+2), "status", "-t", first, "web")
		u.idles(5 * time.Second) // The new instance crashes and restarts.
		u.types(0, "deployment", "fail", "web")
		u.comesToShow(id, "status", "-t", first, "web")
		u.types(0, "status")
		u.shows("update-failed")
		u.types(0, "task", "logs", "web")
		u.shows("out 3")
		repair()
		u.runs(0, good)
		u.types(0, "status", "-t", first, "web")
		u.shows(fmt.Sprintf("%s version %d replaced by []", id, 2*i+3))
	}
}

// A task outlives a task on another node that depends on it.
func tasksStopInOrder(u user) {
	on := func(node string) string {
		return hclBlock("constraint", `attribute = "node.name"`, `value = "`+node+`"`)
	}
	u.runs(0, hclBlock(`job "blog"`, fakeTask("db", on("n1")),
		fakeTask("front", on("n2"), slowStop, `depends_on "db" { condition = "running" }`)))
	u.types(0, "stop", "blog")
	ended := u.hasInstancesOn("blog", api.PhaseComplete, "n1 n2")
	if db, front := ended[0], ended[1]; db.FinishedAt.Before(front.FinishedAt) {
		u.t.Errorf("db ended at %s, before front at %s", db.FinishedAt, front.FinishedAt)
	}
}

// The old instances keep their version when they move, and the failed ones don't block the drain.
func drainAfterFailedUpdate(u user) {
	cart := func(lines ...string) string {
		return fakeTask("cart", append(lines, "count = 3", noRestarts, "reschedule { attempts = 0 }",
			"migrate { max_parallel = 3 }", staysFailed)...)
	}
	u.types(0, "node", "eligibility", "-disable", "n2")
	u.runs(0, cart())
	u.runs(2, cart(exits3))
	u.reaches("cart", 2, api.DeploymentFailed)
	u.types(0, "node", "eligibility", "-enable", "n2")
	u.takes(0, 60, func() { u.types(0, "node", "drain", "-deadline", "10m", "n1") })
	for _, a := range u.hasInstancesOn("cart", api.PhaseRunning, "n2 n2 n2") {
		if a.JobVersion != 1 {
			u.t.Errorf("%s has version %d", a.Name, a.JobVersion)
		}
	}
}

// showsFailedUpdate checks that the list and the job's own screen tell of an update, and returns what the command that
// they suggest prints.
func (u user) showsFailedUpdate(job string, texts ...string) string {
	u.t.Helper()
	u.types(0, "status")
	u.shows(texts...)
	u.types(0, "status", job)
	u.shows(texts...)
	_, rest, _ := strings.Cut(u.stdout.String(), "To see the output: cube ")
	command, _, _ := strings.Cut(rest, "\n")
	u.types(0, strings.Fields(command)...)
	return u.stdout.String()
}

func (u user) showsNoFailedUpdate(job string) {
	u.t.Helper()
	for _, args := range [][]string{{"status"}, {"status", job}} {
		u.types(0, args...)
		if strings.Contains(u.stdout.String(), job+": Update to") {
			u.t.Errorf("cube %v still tells of the update:\n%s", args, u.stdout.String())
		}
	}
}

// Only the crashing version prints a single line.
func failedUpdateStaysVisible(u user) {
	store := func(lines ...string) string { return fakeTask("store", append(lines, `port "http" {}`)...) }
	good := store("config { lines = 3 }")
	isCrash := func(output string) {
		u.t.Helper()
		if !strings.Contains(output, "out 1") || strings.Contains(output, "out 3") {
			u.t.Errorf("this is not the output of the crash:\n%s", output)
		}
	}
	u.runs(0, good)
	u.runs(2, store(crashLoop))
	u.reaches("store", 3, api.DeploymentSuccessful)
	u.idles(2 * time.Hour)
	isCrash(u.showsFailedUpdate("store", "store: Update to version 2 failed and was rolled back to version 1 (2h",
		"store[0] keeps crashing", "exit code 1"))
	u.hasNoProblems()
	u.types(0, "task", "scale", "store", "2")
	u.showsFailedUpdate("store", "Update to version 2 failed")
	u.runs(0, store("config { lines = 4 }"))
	u.showsNoFailedUpdate("store")

	// The deadline passes while the instance runs, between two crashes.
	u.runs(0, store("config {\nrun_for = \"8s\"\nexit_code = 7\nlines = 1\n}",
		hclBlock("update", "auto_revert = false", `min_healthy_time = "10s"`, `healthy_deadline = "14s"`)), "-detach")
	u.reaches("store", 5, api.DeploymentFailed)
	isCrash(u.showsFailedUpdate("store", "store: Update to version 5 failed (", "not healthy after 14s: exit code 7"))
	u.types(0, "task", "revert", "store")
	u.showsNoFailedUpdate("store")

	// No instance of this version starts. The output is that of its release step.
	u.reaches("store", 6, api.DeploymentSuccessful)
	u.runs(2, store(crashLoop, `release { args = ["migrate"] }`))
	isCrash(u.showsFailedUpdate("store", "store: Update to version 7 failed", "release step"))
}

func rollbackOfARunLeadsToTheCrash(u user) {
	both := func(config, edit string) string {
		return fakeTask("till", `port "http" {}`, config) + "\n" + fakeTask("scales", `port "http" {}`, edit)
	}
	u.runs(0, both("", ""))
	u.runs(2, both(crashLoop, `env = { EDIT = "2" }`))
	output := u.showsFailedUpdate("scales", "scales: Update to version 2 was rolled back to version 1",
		"job till of the same run failed")
	if !strings.Contains(output, "out 1") {
		u.t.Errorf("this is not the output of the crash:\n%s", output)
	}
	u.types(0, "stop", "scales")
	u.showsNoFailedUpdate("scales")
}
