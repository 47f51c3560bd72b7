package cubetest

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"cube/api"
)

// servingFile returns a job whose web waits for a migration. Each edit replaces both.
func servingFile(edit int, migration, web string) string {
	return fmt.Sprintf(`job "shop" {
		task "migrate" {
			driver = "fake"
			env    = { EDIT = "%[1]d" }
			config { %[2]s }
			restart { condition = "never" }
		}
		task "web" {
			driver = "fake"
			env    = { EDIT = "%[1]d" }
			depends_on "migrate" { condition = "complete" }
			%[3]s
		}
	}`, edit, migration, web)
}

const (
	quickMigration  = `run_for = "1s"`
	brokenMigration = "\nrun_for = \"1s\"\nexit_code = 1\n"
	crashingWeb     = "config {\nrun_for = \"1s\"\nexit_code = 1\n}\n"
	staysFailed     = "update {\nauto_revert = false\nhealthy_deadline = \"30s\"\n%s\n}"
)

// runningVersions returns the versions of a task's instances that should run.
func (o *operator) runningVersions(job, task string) (versions []uint64) {
	all, _, err := o.Up().JobAllocations(o.t.Context(), job, api.Query{})
	o.Servers[0].check(err)
	for _, a := range all {
		if a.Task == task && a.Desired == api.DesiredRun && a.Phase == api.PhaseRunning {
			versions = append(versions, a.JobVersion)
		}
	}
	return versions
}

func TestDeadMachineGetsTheVersionThatServes(t *testing.T) {
	update := fmt.Sprintf(staysFailed, "")
	stopsFirst := fmt.Sprintf(staysFailed, `order = "stop-first"`)
	for name, files := range map[string][]string{
		"a crash and a failed migration": {servingFile(2, quickMigration, crashingWeb+update),
			servingFile(3, brokenMigration, update)},
		"a slow migration":           {servingFile(2, `run_for = "1h"`, "")},
		"no old instance has stayed": {servingFile(2, quickMigration, crashingWeb+stopsFirst)},
	} {
		for _, removed := range []bool{false, true} {
			t.Run(fmt.Sprint(name, " ", removed), func(t *testing.T) {
				withOperator(t, 1, func(o *operator) {
					o.consents = true
					o.must("stop db")
					o.expect(0, o.runText(servingFile(1, quickMigration, update)))
					for _, file := range files {
						o.expect(0, o.runText(file)+" -detach")
						o.pause(60)
					}
					all, _, err := o.Up().JobAllocations(o.t.Context(), "shop", api.Query{})
					o.Servers[0].check(err)
					serves := func(a *api.Allocation) bool {
						return a.Task == "web" && a.Desired == api.DesiredRun && !a.Phase.Terminal()
					}
					home := all[slices.IndexFunc(all, serves)].NodeName
					o.lose(o.named(home))
					if removed {
						o.must("node recover " + home)
					}
					o.pause(60)
					if versions := o.runningVersions("shop", "web"); fmt.Sprint(versions) != "[1]" {
						o.fail("web runs the versions %v:\n%s", versions, o.cube("status shop").out)
					}
				})
			})
		}
	}
}

func TestAdviceToRevertNamesTheVersionThatServes(t *testing.T) {
	withOperator(t, 1, func(o *operator) {
		update := fmt.Sprintf(staysFailed, "")
		for edit := range 2 {
			o.expect(0, o.runText(servingFile(edit, quickMigration, update)))
		}
		o.expect(2, o.runText(servingFile(2, quickMigration, crashingWeb+update)), "cube task revert shop 2")
		o.pause(60)
		status := strings.Join(strings.Fields(o.cube("status").out), " ")
		if !strings.Contains(status, "revert shop 2'") {
			o.fail("the status says:\n%s", status)
		}
	})
}

func TestFailedDeploymentGoesBackIfThatIsSafe(t *testing.T) {
	const volume = "volume \"files\" {\ndestination = \"/files\"\naccess = \"multi-writer\"\n}\n"
	const soon = `update { healthy_deadline = "30s" }`
	const stopsFirst = "update {\nhealthy_deadline = \"30s\"\norder = \"stop-first\"\n}"
	for name, c := range map[string]struct {
		both, migration, web string
		goesBack             bool
	}{
		"a crash":             {"", quickMigration, crashingWeb, true},
		"a failed migration":  {volume, brokenMigration, "", true},
		"no old instance":     {stopsFirst, quickMigration, crashingWeb, false},
		"data has seen it":    {volume + soon + "\n", quickMigration, crashingWeb, false},
		"the file says false": {fmt.Sprintf(staysFailed, "") + "\n", quickMigration, crashingWeb, false},
	} {
		t.Run(name, func(t *testing.T) {
			withOperator(t, 1, func(o *operator) {
				o.expect(0, o.runText(servingFile(1, quickMigration, c.both)))
				o.expect(0, o.runText(servingFile(2, c.migration, c.web+c.both))+" -detach")
				o.pause(90)
				status, _, err := o.Up().Job(o.t.Context(), "shop", api.Query{})
				o.Servers[0].check(err)
				want := map[bool]string{true: "3 successful", false: "2 failed"}[c.goesBack]
				if got := fmt.Sprint(status.Job.Version, " ", status.Deployment.Status); got != want {
					o.fail("the deployment is %q, want %q", got, want)
				}
				ranAgain := func(a *api.Allocation) bool { return a.Task == "migrate" && a.JobVersion == 3 }
				if slices.ContainsFunc(status.Allocations, ranAgain) {
					o.fail("the revert has run the migration again")
				}
			})
		})
	}
}

func TestScriptsOwnRevertDoesNotGoBackTwice(t *testing.T) {
	withOperator(t, 1, func(o *operator) {
		for edit := range 2 {
			o.expect(0, o.runText(servingFile(edit, quickMigration, "")))
		}
		o.expect(2, o.runText(servingFile(2, quickMigration, crashingWeb)), "rolled back to version 2")
		if versions := o.runningVersions("shop", "web"); fmt.Sprint(versions) != "[4]" {
			o.fail("the run has ended while web runs the versions %v", versions)
		}
		o.expect(1, "task revert shop", "already gone back to version 2", "cube task revert shop 1")
		o.expect(0, "task revert shop 1")
	})
}

func TestJobsOfOneSecretGoBackTogether(t *testing.T) {
	withOperator(t, 1, func(o *operator) {
		set := func(value string) {
			_, err := o.Up().SetSecret(o.t.Context(), "key", []byte(value), api.WriteMeta{})
			o.Servers[0].check(err)
		}
		set("good")
		const uses = `env = { KEY = secret("key") }`
		o.expect(0, o.runText(fakeTask("api", uses)+"\n"+fakeTask("worker", uses)))
		o.pause(10)
		set("typo")
		o.cube("deployment fail api")
		o.pause(30)
		if history := o.cube("task history worker").out; !strings.Contains(history, "rolled back to version 1") {
			o.fail("worker has stayed:\n%s", history)
		}
	})
}
