package cubetest

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"cube/api"
)

// servingFile returns a job whose web waits for a migration. Each edit replaces both.
func servingFile(edit int, migration, web string) string {
	return fmt.Sprintf(`job "shop" {
		task "migrate" {
			driver = "fake"
			env    = { EDIT = "%[1]d" }
			config { %[2]s }
			restart {
				condition = "none"
			}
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

// runningVersions returns the versions of a task's instances that should run, and the node of the last one.
func (o *operator) runningVersions(job, task string) (versions []uint64, node string) {
	all, _, err := o.Up().JobAllocations(o.t.Context(), job, api.Query{})
	o.Servers[0].check(err)
	for _, a := range all {
		if a.Task == task && a.Desired == api.DesiredRun && a.Phase == api.PhaseRunning {
			versions, node = append(versions, a.Version), a.NodeName
		}
	}
	return versions, node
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
			t.Run(fmt.Sprint(name, ", removed ", removed), func(t *testing.T) {
				withOperator(t, 1, func(o *operator) {
					o.consents = true
					o.must("stop db")
					o.expect(0, o.runText(servingFile(1, quickMigration, update)))
					_, home := o.runningVersions("shop", "web")
					for _, file := range files {
						o.expect(0, o.runText(file)+" -detach")
						o.pause(60)
					}
					all, _, err := o.Up().JobAllocations(t.Context(), "shop", api.Query{})
					o.Servers[0].check(err)
					for _, a := range all {
						if a.Task == "web" && a.Desired == api.DesiredRun && !a.Phase.Terminal() {
							home = a.NodeName
						}
					}
					o.lose(o.named(home))
					if removed {
						o.must("node recover " + home)
					}
					time.Sleep(time.Minute)
					if versions, _ := o.runningVersions("shop", "web"); fmt.Sprint(versions) != "[1]" {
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
		if status := o.cube("status").out; !strings.Contains(strings.Join(strings.Fields(status), " "), "revert shop 2'") {
			o.fail("the status says:\n%s", status)
		}
	})
}
