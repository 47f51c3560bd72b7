package command

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"cube/api"
	"cube/client/driver"
	"cube/command/cli"
	"cube/internal/test/tier"
)

const (
	neverRestarts = `restart { condition = "never" }`
	staysFailed   = `update { auto_revert = false }`
)

// migratedApp is a job whose web task waits for a migration with the given lines.
func migratedApp(webLine string, migration ...string) string {
	return hclBlock(`job "app"`,
		fakeTask("db", neverRestarts, `check "health" { type = "image" }`),
		fakeTask("migrate", append(migration, `depends_on "db" { condition = "running" }`)...),
		fakeTask("web", neverRestarts, webLine, `depends_on "migrate" { condition = "complete" }`))
}

// hasRun checks how many instances a task of job app has had, and returns the latest.
func (u user) hasRun(task string, times int) *api.Allocation {
	u.t.Helper()
	all := slices.DeleteFunc(u.job("app").Allocations, func(a *api.Allocation) bool { return a.Task != task })
	if len(all) != times {
		u.t.Fatalf("%s has had %d instances, want %d:\n%s", task, len(all), times, &u.stdout)
	}
	return append(all, nil)[0]
}

func (u user) appIs(status string) {
	u.t.Helper()
	if got := u.job("app").Summary; got.Status != status {
		u.t.Errorf("the job is not %s: %+v", status, got)
	}
}

func TestRestartCondition(t *testing.T) {
	tier.Slow(t)
	withScenarios(t, 1, migrationRunsOnce, slowMigrationIsNotDead, failedMigrationBlocks, crashedServiceWaitsForARun,
		routedTaskNeverCompletes, completedSlotsRestartSingly, planLooksPastTheMigration, memoryQuotaSetsLimits,
		eachRunStartsWhatHasEnded, failedSetupHoldsNothingBack, optionalDependencies, dependentsRestart,
		revertRepeatsNoRemovedTask, runAfterFailedDeployment)
}

func migrationRunsOnce(u user) {
	u.takes(6, 8, func() { u.runs(0, migratedApp("", neverRestarts, succeeds)) })
	u.shows("3 of 3 instances healthy or complete")
	u.types(0, "task", "restart", "app/web")
	u.types(0, "task", "restart", "app/db")
	u.hasRun("migrate", 1)
	u.appIs(api.JobRunning)
	u.hasNoProblems()

	u.types(0, "task", "restart", "app")
	if u.hasRun("web", 3).CreateIndex < u.hasRun("migrate", 2).ModifyIndex {
		u.t.Error("web did not wait for the second run")
	}
	u.runs(0, migratedApp("", neverRestarts, `config { run_for = "20s" }`))
	if a := u.hasRun("migrate", 3); a.Phase != api.PhaseComplete {
		u.t.Errorf("the run ended while the migration was %s", a.Phase)
	}
	u.hasRun("web", 3)
}

func eachRunStartsWhatHasEnded(u user) {
	u.runs(0, migratedApp("", neverRestarts, succeeds))
	dir := seedDir{u, u.t.TempDir()}
	dir.write("web.hcl", migratedApp(`env = { A = "b" }`, neverRestarts, succeeds))
	dir.run(0)
	if u.hasRun("web", 2).CreateIndex < u.hasRun("migrate", 2).ModifyIndex {
		u.t.Error("web did not wait for the second run")
	}
	u.types(cli.ExitChanges, "task", "plan", filepath.Join(dir.dir, "web.hcl"))
	u.shows("starts what has ended", "migrate: 1 new")
	dir.run(0)
	u.hasRun("migrate", 3)
	u.hasRun("web", 2)
	u.types(0, "task", "revert", "app")
	u.hasRun("migrate", 3)
	if env := u.job("app").Job.Task("web").Env; len(env) > 0 {
		u.t.Errorf("the revert has only undone the unchanged run: %v", env)
	}
}

func failedSetupHoldsNothingBack(u user) {
	file := func(setup, env string) string {
		return hclBlock(`job "app"`, fakeTask("setup", neverRestarts, setup, staysFailed),
			fakeTask("db", env, `update { min_healthy_time = "20s" }`),
			fakeTask("web", env, `depends_on "db" {}`, `depends_on "setup" { condition = "running" }`))
	}
	u.runs(0, file(succeeds, ""))
	u.runs(2, file(exits3, `env = { A = "b" }`))
	u.shows("app/setup[0]", "exit code 3")
	u.waits(time.Minute)
	if a := u.hasRun("web", 2); a.Phase != api.PhaseRunning {
		u.t.Errorf("the new web is %s", a.Phase)
	}
	if d := u.job("app").Deployment; d.Status != api.DeploymentFailed {
		u.t.Errorf("the deployment is %s", d.Status)
	}
}

func revertRepeatsNoRemovedTask(u user) {
	u.runs(0, hclBlock(`job "app"`, fakeTask("reset", neverRestarts, succeeds), fakeTask("web")))
	u.waits(time.Minute)
	u.runs(0, hclBlock(`job "app"`, fakeTask("web", `env = { A = "b" }`)))
	u.types(0, "task", "revert", "app")
	u.hasRun("reset", 1)
	u.hasRun("web", 3)
}

func runAfterFailedDeployment(u user) {
	file := hclBlock(`job "app"`, fakeTask("setup", neverRestarts, exits3), fakeTask("db", neverRestarts, succeeds))
	u.runs(2, file)
	u.waits(time.Minute)
	u.runs(2, file)
	u.hasRun("db", 2)
}

func optionalDependencies(u user) {
	u.failChecks(anyInstance)
	const check = `check "up" {
		type    = "exec"
		command = ["echo"]
	}`
	u.runs(0, hclBlock(`job "app"`, fakeTask("fails", neverRestarts, exits3), fakeTask("sick", check),
		fakeTask("crashes", exits3, check), fakeTask("slow", neverRestarts, `config { run_for = "5s" }`),
		fakeTask("needs", `depends_on "fails" { condition = "complete" }`),
		fakeTask("web", `depends_on "sick" { required = false }`, `depends_on "crashes" { required = false }`,
			`depends_on "needs" { required = false }`,
			hclBlock(`depends_on "fails"`, `condition = "complete"`, "required = false"),
			hclBlock(`depends_on "slow"`, `condition = "complete"`, "required = false"))), "-detach")
	u.waits(3 * time.Minute)
	u.hasRun("needs", 0)
	if u.hasRun("web", 1).CreateIndex < u.hasRun("slow", 1).ModifyIndex {
		u.t.Error("web did not wait for the task that works")
	}
}

func dependentsRestart(u user) {
	file := func(line string) string {
		return hclBlock(`job "app"`, fakeTask("db", line), fakeTask("web", `depends_on "db" { restart = true }`),
			fakeTask("other", `depends_on "db" {}`))
	}
	u.runs(0, file(""))
	u.runs(0, file(`meta = { in = "place" }`))
	u.hasRun("web", 1)
	u.runs(0, file(`env = { A = "b" }`))
	if u.hasRun("web", 2).CreatedAt.Before(u.hasRun("db", 2).StartedAt) {
		u.t.Error("web did not wait for the new db")
	}
	u.types(0, "task", "restart", "app/db")
	u.hasRun("web", 3)
	u.hasRun("other", 1)
}

func planLooksPastTheMigration(u user) {
	u.runs(0, migratedApp("", neverRestarts, succeeds))
	file := filepath.Join(u.t.TempDir(), "app.hcl")
	next := migratedApp(hclBlock("resources", "cpu_max = 1.5", `memory_max = "unlimited"`),
		`restart { condition = "on-failure" }`, `config { run_for = "2s" }`)
	if err := os.WriteFile(file, []byte(next), 0o600); err != nil {
		u.t.Fatal(err)
	}
	u.types(cli.ExitChanges, "task", "plan", file)
	u.shows("cpu_max", "1.5", `"unlimited"`, `"on-failure"`, "Instances are replaced")
}

func slowMigrationIsNotDead(u user) {
	u.takes(900, 910, func() { u.runs(0, migratedApp("", neverRestarts, `config { run_for = "15m" }`)) })
}

func failedMigrationBlocks(u user) {
	file := migratedApp("", hclBlock("restart", `condition = "on-failure"`, "attempts = 1", `mode = "fail"`), exits3)
	u.takes(3, 5, func() { u.runs(2, file) })
	u.shows("exit code 3", "Last output from app/migrate[0]")
	u.waits(time.Minute)
	u.hasRun("migrate", 1)
	u.runs(2, file)
	u.hasRun("migrate", 2)
	u.hasRun("web", 0)
	u.runs(0, migratedApp("", neverRestarts, succeeds))
	u.hasRun("db", 1)
}

func crashedServiceWaitsForARun(u user) {
	file := migratedApp("", neverRestarts, succeeds)
	u.runs(0, file)
	u.types(0, "alloc", "stop", u.hasRun("web", 1).ID)
	u.waits(10 * time.Second)
	u.appIs(api.JobRunning)
	u.crash(anyInstance)
	u.waits(time.Minute)
	u.appIs(api.JobUnhealthy)
	u.runs(0, file)
	u.hasRun("web", 3)
	u.hasRun("migrate", 2)
}

func routedTaskNeverCompletes(u user) {
	u.runs(2, fakeTask("app", neverRestarts, succeeds, `port "http" {}`, `route "app.test" {}`))
	u.shows("exit code 0; a task that serves visitors must keep running")
	u.appIs(api.JobUnhealthy)
}

func completedSlotsRestartSingly(u user) {
	u.runs(0, fakeTask("app", "count = 2", neverRestarts, succeeds))
	u.types(0, "task", "restart", "-instance", "1", "app")
	u.hasRun("app", 3)
	u.appIs(api.JobComplete)
}

func memoryQuotaSetsLimits(u user) {
	limited := func(to string) string {
		return fakeTask("app", hclBlock("resources", "memory = 16", "memory_max = "+to))
	}
	u.runs(0, limited(`"unlimited"`))
	u.hasRun("app", 1)
	u.types(0, "namespace", "set", "default", "-memory", "1GiB")
	for limit, want := range map[string]string{`"unlimited"`: "a limit of 512 MiB, and reserves 128 MiB",
		"1024": "a limit of 1 GiB, and reserves 256 MiB"} {
		u.runs(0, limited(limit))
		reserved := api.FormatMiB(u.job("app").Allocations[0].Resources.Memory)
		if screen := u.stdout.String() + u.stderr.String(); !strings.Contains(screen, want) ||
			!strings.HasSuffix(want, reserved) {
			u.t.Errorf("want %s, got %s and:\n%s", want, reserved, screen)
		}
	}
}

func TestDeploymentWaitsForSlowCheck(t *testing.T) {
	withCluster(t, 1, func(u user) {
		up := time.Now().Add(11 * time.Minute)
		u.failChecks(func(driver.Key) bool { return time.Now().Before(up) })
		u.takes(660, 700, func() {
			u.runs(0, fakeTask("app", hclBlock(`check "up"`, `type = "exec"`, `command = ["echo"]`, `timeout = "30s"`,
				"failures_before_critical = 30")))
		})
	})
}
