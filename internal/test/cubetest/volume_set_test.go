package cubetest

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"cube/api"
	"cube/internal/test/tier"
)

// withPair runs a story about an app whose instance has two volumes with backups.
func withPair(t *testing.T, compose bool, story func(o *operator, db *app, home *Agent)) {
	withOperator(t, 1, func(o *operator) {
		db := o.apps[0]
		o.consents = true
		o.must(o.edit(db, func(f *taskFile) { f.backup = true }))
		o.pause(90)
		story(o, db, o.machineOf("db"))
	}, variety{compose: compose, nested: true, paired: true}.apply)
}

func (o *operator) runsOnlyOn(a *app, machine string) {
	o.t.Helper()
	o.pause(15)
	o.observe()
	elsewhere := o.find(func(t dataset) bool { return t.app == a.name && t.machine != machine })
	if !a.settled || len(elsewhere) > 0 {
		o.fail("%s doesn't run on %s:\n%s", a.name, machine, o.cube("status "+a.job).out)
	}
}

// The model fails the story if the volume that goes along loses a row.
func TestRestoreAndUndoTakeTheOtherVolumeAlong(t *testing.T) {
	for _, compose := range []bool{true, false} {
		withPair(t, compose, func(o *operator, db *app, home *Agent) {
			other := machineAfter(home.Name)
			restore := "volume restore -to " + other + " db-data_db latest"
			o.refuses(restore, "uploads_db must be on the same node, so it moves to "+other)
			o.must(restore)
			o.runsOnlyOn(db, other)
			o.must("volume recover db-data_db")
			o.runsOnlyOn(db, home.Name)
		})
	}
}

func TestVolumesOfAnInstanceMoveOrStayTogether(t *testing.T) {
	withPair(t, false, func(o *operator, db *app, home *Agent) {
		other := o.named(machineAfter(home.Name))
		inTheWay := other.DataDir() + "/client/volumes/uploads_db" // Only the copy runs into it.
		other.check(os.MkdirAll(inTheWay+"/files", 0o700))
		o.expect(2, "volume move -to "+other.Name+" db-data_db", "it must stay with volume uploads_db")
		o.runsOnlyOn(db, home.Name)
		other.check(os.RemoveAll(inTheWay))
		o.pause(60)
		o.must("volume move -to " + other.Name + " uploads_db db-data_db")
		o.runsOnlyOn(db, other.Name)
	})
}

func TestNothingGoesWhereItsInstanceCannotRun(t *testing.T) {
	withBackups(t, 1, func(o *operator, _ *app) {
		home := o.machineOf("db")
		o.runOn(home, "default", writingTask("big", backedUp, `resources { memory = 2000 }`))
		full := o.named(machineAfter(home.Name))
		node, _, err := o.Up().Node(o.t.Context(), full.nodeID(), api.Query{})
		full.check(err)
		o.runOn(full, "default", fakeTask("filler",
			fmt.Sprintf("resources { memory = %d }", node.Resources.Memory-node.Held.Memory-1000)))
		o.refuses("volume move -to "+full.Name+" big_big", "could not run on node "+full.Name)
		o.refuses("volume restore -to "+full.Name+" big_big latest", "could not run on node "+full.Name)
	})
}

func TestReturnedMachineHasAWayBackForBothVolumes(t *testing.T) {
	tier.Slow(t)
	withPair(t, true, func(o *operator, db *app, home *Agent) {
		o.lose(home)
		o.refuses("volume restore -to "+machineAfter(home.Name)+" db-data_db latest", "cube node recover "+home.Name)
		o.must("node recover " + home.Name)
		o.repair(home)
		o.pause(30)
		o.refuses("volume recover db-data_db", "cube volume delete -node "+home.Name+" uploads_db")
		o.must("volume delete -node " + home.Name + " uploads_db")
		o.must("volume recover db-data_db")
		o.runsOnlyOn(db, home.Name)
		o.must("volume recover -node " + home.Name + " uploads_db")
		o.runsOnlyOn(db, home.Name)
	})
}

// deleteBackups deletes the manifests of some of a volume's backups, as if they had never been completed.
func (o *operator) deleteBackups(volume string, ids ...string) {
	for _, id := range ids {
		files, _ := filepath.Glob(o.store() + "/volumes/*/manifests/*/" + volume + "/*/" + id + "*")
		o.Servers[0].check(os.Remove(files[0]))
	}
}

func TestRecoveryUsesTheLatestCommonMoment(t *testing.T) {
	withPair(t, false, func(o *operator, db *app, home *Agent) {
		o.must("volume backup now uploads_db")
		checkOneMoment := o.expectOneMoment(db)
		o.lose(home)
		o.deleteBackups("uploads_db", o.backupsOf("uploads_db")[1])
		o.shows("node recover -plan "+home.Name, "volume db-data_db has the newer backup "+o.backupsOf("db-data_db")[1])
		o.must("node recover " + home.Name)
		checkOneMoment()
	})
}

func TestRecoverySaysIfThereIsNoCommonMoment(t *testing.T) {
	withPair(t, false, func(o *operator, db *app, home *Agent) {
		o.must("volume backup now uploads_db")
		o.lose(home)
		o.deleteBackups("uploads_db", o.backupsOf("uploads_db")[1])
		o.deleteBackups("db-data_db", o.backupsOf("db-data_db")[2:]...)
		o.consents = false
		o.expect(1, "node recover "+home.Name, "have no backups from the same moment")
		o.consents = true
		o.must("node recover " + home.Name)
		o.runsOnlyOn(db, o.machineOf("db").Name)
	})
}

func TestRestoredVolumeSoonSharesAMomentAgain(t *testing.T) {
	withOperator(t, 1, func(o *operator) {
		home := o.Clients[0]
		o.consents = true
		o.runOn(home, "default", `task "pair" {
			driver = "fake"
			env    = { APP = "pair", PATHS = "/a /b" }
			volume "a" {
				destination = "/a"
				backup { every = "6h" }
			}
			volume "b" {
				destination = "/b"
				backup { every = "24h" }
			}
		}`)
		o.must("volume backup now b_pair")
		o.pause(120)
		before := o.backupsOf("b_pair")
		restore := "volume restore a_pair " + o.backupsOf("a_pair")[2]
		o.refuses(restore, "volume b_pair of the same instance doesn't go back")
		o.must(restore)
		o.pause(60)
		if after := o.backupsOf("b_pair"); len(after) != len(before)+1 || !slices.Equal(after[2:], before[1:]) {
			o.fail("the other volume had the backups %v, and now has %v", before, after)
		}
	})
}

func TestVolumeThatNeverHadFilesBlocksNoRecovery(t *testing.T) {
	withBackups(t, 1, func(o *operator, _ *app) {
		home := o.machineOf("db")
		o.runOn(home, "default", writingTask("pg", backedUp, "volume \"outer\" {\ndestination = \"/outer\"\n"+backedUp+"\n}"))
		home.check(os.Mkdir(home.DataDir()+"/client/volumes/outer_pg/mount-point", 0o700))
		o.pause(60)
		o.lose(home)
		o.expect(0, "node recover "+home.Name, "start empty")
		o.Runs("pg", 1, time.Minute)
	})
}

func TestDisasters(t *testing.T) {
	tier.Slow(t)
	for name, story := range map[string]struct {
		variety
		step func(*operator, *app)
	}{
		"dead machine":         {variety{nested: true, paired: true}, (*operator).loseMachineForGood},
		"rollback":             {variety{nested: true, paired: true}, (*operator).rollBackDisk},
		"rollback of Postgres": {variety{postgres: true}, (*operator).rollBackDisk},
		"undone release":       {variety{migrates: true}, (*operator).undoRelease},
	} {
		t.Run(name, func(t *testing.T) {
			withOperator(t, 1, func(o *operator) {
				db := o.apps[0]
				o.must(o.edit(db, func(f *taskFile) { f.backup = true }))
				for range 3 {
					o.pause(90)
					o.observe()
					if !o.isOrdinary(db) {
						o.fail("the step would do nothing:\n%s", o.cube("status").out)
					}
					o.step(func(a *app) { story.step(o, a) }, db)
					for m := range o.faults {
						m.Wipe()
						o.repair(m)
					}
				}
			}, story.apply)
		})
	}
}

func TestRecoveryKeepsToTheMomentThatOneVolumeHas(t *testing.T) {
	withPair(t, false, func(o *operator, db *app, home *Agent) {
		o.must("volume backup now uploads_db")
		checkOneMoment := o.expectOneMoment(db)
		o.lose(home)
		o.must("volume restore db-data_db " + o.backupsOf("db-data_db")[2])
		o.must("node recover " + home.Name)
		o.runsOnlyOn(db, o.machineOf("db").Name)
		checkOneMoment()
	})
}

// replaceDirectories cuts a machine's power, and boots it with the volumes gone, or as bare mount points.
func (o *operator) replaceDirectories(m *Agent, bare bool, volumes ...string) {
	o.strike(m, poweredOff)
	o.programs.mu.Lock()
	for _, name := range volumes {
		dir := m.DataDir() + "/client/volumes/" + name
		o.destroy(rowsBelow(dir))
		m.check(os.Rename(dir, filepath.Join(o.t.TempDir(), name)))
		if bare {
			m.check(os.Mkdir(dir, 0o755))
		}
	}
	o.programs.mu.Unlock()
	o.repair(m)
	o.pause(120)
	for _, t := range o.find(func(t dataset) bool { return slices.Contains(volumes, t.name) }) {
		o.shows("status", t.name)
		o.update(t.datasetKey, func(t *dataset) { t.wiped, t.backedUp, t.reported = true, true, true })
	}
}

func TestVolumesThatAreBothGoneComeBackOnOneNode(t *testing.T) {
	tier.Slow(t)
	for _, bare := range []bool{true, false} {
		withPair(t, false, func(o *operator, db *app, home *Agent) {
			o.replaceDirectories(home, bare, "db-data_db", "uploads_db")
			o.must("volume restore -to " + machineAfter(home.Name) + " db-data_db latest")
			if !slices.Contains(o.cube("status").suggestions(), "volume restore uploads_db latest") {
				o.fail("the empty directory has gone along:\n%s", o.cube("volume list").out)
			}
			o.must("volume restore uploads_db latest")
			o.runsOnlyOn(db, home.Name)
		})
	}
}

func TestEmptyVolumeHoldsNoRecoveryBack(t *testing.T) {
	tier.Slow(t)
	withOperator(t, 1, func(o *operator) {
		home := o.Clients[0]
		o.runOn(home, "default", fakeTask("pair", `env = { APP = "pair", PATHS = "/a" }`,
			"volume \"a\" {\ndestination = \"/a\"\nbackup { every = \"1m\" }\n}",
			"volume \"b\" {\ndestination = \"/b\"\nbackup { every = \"1m\" }\n}"))
		upload := home.DataDir() + "/client/volumes/b_pair/upload"
		home.check(os.WriteFile(upload, []byte("x"), 0o600))
		o.pause(150)
		home.check(os.Remove(upload))
		o.pause(600)
		o.lose(home)
		plan, err := o.Up().PlanNodeRecovery(o.t.Context(), home.Name)
		home.check(err)
		i := slices.IndexFunc(plan.Steps, func(s api.RecoveryStep) bool { return s.Volume == "a_pair" })
		if step := plan.Steps[i]; step.Action != api.RecoverRestore || step.Backup != "" {
			t.Errorf("want the latest backup, got %+v", step)
		}
	})
}
