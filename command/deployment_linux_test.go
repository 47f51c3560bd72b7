package command

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"cube/api"
)

func TestDeployments(t *testing.T) {
	withScenarios(t, 2, steerDeployments, oldInstanceOutlivesFailedUpdates, tasksStopInOrder, drainAfterFailedUpdate)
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
