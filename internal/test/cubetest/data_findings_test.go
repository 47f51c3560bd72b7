package cubetest

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"cube/internal/test/tier"
)

// These tests keep what TestCarelessOperator has found. The model watches them too.

// replay runs a story on a cluster whose app db has been running since before the latest snapshot.
func replay(t *testing.T, story func(o *operator, db *app)) {
	withOperator(t, 1, func(o *operator) {
		o.consents = true
		story(o, o.apps[0])
	})
}

// must runs a line that has to succeed, and gives it time to take effect.
func (o *operator) must(line string) {
	if s := o.insist(line); s.code != 0 {
		o.fail("exit code %d: %s%s", s.code, s.out, s.err)
	}
	o.pause(15)
	o.observe()
}

func machineAfter(name string) string {
	return map[string]string{"n1": "n2", "n2": "n3", "n3": "n1"}[name]
}

func (o *operator) dataOf(a *app) dataset {
	return o.find(func(t dataset) bool { return t.app == a.name })[0]
}

func TestVersionNumberIsUsedAgainAfterRestore(t *testing.T) {
	replay(t, func(o *operator, db *app) {
		o.must(o.edit(db, func(f *taskFile) { f.edit = "undone" }))
		o.rebuildServers()
		o.must("volume create -node " + o.dataOf(db).machine + " other_db") // That node remembers the first version 2.
		o.must(o.edit(db, func(f *taskFile) { f.source = "other" }))
		if got := o.dataOf(db).name; got != "other_db" {
			o.fail("the second version 2 runs with volume %s", got)
		}
	})
}

func TestForgottenInstanceGivesUpItsVolume(t *testing.T) {
	replay(t, func(o *operator, db *app) {
		o.must(o.edit(db, func(f *taskFile) { f.source = "other" }))
		o.rebuildServers()
		if len(o.programs.find(func(p *program) bool { return p.place.name == "other_db" })) > 0 {
			o.fail("the forgotten instance still writes")
		}
		o.must("volume delete other_db")
	})
}

func TestRecoveredCopyReturnsToItsInstance(t *testing.T) {
	replay(t, func(o *operator, db *app) {
		o.must("task scale db 2")
		before := o.dataOf(db)
		o.must("stop db")
		o.must("volume delete -node " + before.machine + " db-data_db")
		o.consents = false
		o.must("volume recover db-data_db")
		o.must(o.unchanged(db))
		if !continues(o.dataOf(db).rows, before.rows) {
			o.fail("db[0] has other rows")
		}
	})
}

func TestRestoreSaysThatTheJobHasAnotherVolumeNow(t *testing.T) {
	tier.Slow(t)
	for name, line := range map[string]string{"trash": "volume recover old", "backup": "volume restore -to n1 old latest"} {
		t.Run(name, func(t *testing.T) {
			replay(t, func(o *operator, db *app) {
				o.must("volume create -node n1 old")
				o.must(o.edit(db, func(f *taskFile) { f.source, f.backup = "old", true }))
				before := o.dataOf(db)
				o.must("volume backup now old")
				o.must("stop db")
				o.must("volume delete old")
				o.must(o.unchanged(db)) // The job gets the volume old_db.
				o.switchBack(o.insist(line))
				o.must(o.unchanged(db))
				if got := o.dataOf(db); got.name != "old" || !continues(got.rows, before.rows) {
					o.fail("db[0] has other rows, in %s", got.name)
				}
			})
		})
	}
}

func TestHandoverSurvivesARejoin(t *testing.T) {
	replay(t, func(o *operator, db *app) {
		o.consents = false
		o.must("stop db")
		o.must("volume handover db-data_db db2")
		o.rejoin(o.named(o.dataOf(db).machine))
		o.must(o.edit(db, func(f *taskFile) { f.job = "db2" }))
	})
}

func TestRestoreAsksAboutAForgottenCopy(t *testing.T) {
	tier.Slow(t)
	replay(t, func(o *operator, db *app) {
		o.must(o.edit(db, func(f *taskFile) { f.backup = true }))
		first := o.dataOf(db).machine
		o.must("stop db")
		o.must("volume delete db-data_db")
		o.must("node eligibility -disable " + first)
		o.must(o.unchanged(db))
		o.must("stop db")
		o.rebuildServers()
		o.must("volume restore -to " + first + " db-data_db " + o.backupsOf(db.volume)[1])
	})
}

// handOver gives db's volume to a job with another name.
func (o *operator) handOver(db *app) {
	o.must("stop db")
	o.must("volume handover db-data_db db2")
	o.must(o.edit(db, func(f *taskFile) { f.job = "db2" }))
}

func TestRenamedJobPrefersDataToAnEmptyVolume(t *testing.T) {
	replay(t, func(o *operator, db *app) {
		o.must("volume create -node " + o.dataOf(db).machine + " db-data")
		o.handOver(db)
	})
}

func TestRestoreUndoesTheRenamingOfAJob(t *testing.T) {
	replay(t, func(o *operator, db *app) {
		o.handOver(db)
		before := o.dataOf(db)
		o.must("volume move db-data_db -to " + machineAfter(before.machine))
		o.rebuildServers()
		if !db.settled || db.job != "db" || !continues(o.dataOf(db).rows, before.rows) {
			o.fail("the old job doesn't run with the data:\n%s", o.cube("status db").out)
		}
	})
}

func TestWipedVolumeStaysEmptiedAfterAMove(t *testing.T) {
	withBackups(t, 1, func(o *operator, db *app) {
		o.wipeVolume(db)
		o.enter("volume move db-data_db -to " + machineAfter(o.dataOf(db).machine))
		o.pause(30)
		o.readReports()
		if !o.dataOf(db).reported {
			o.fail("the wipe is not reported:\n%s", o.cube("status").out)
		}
	})
}

// refuses runs a line that has to be refused with the given words.
func (o *operator) refuses(line, words string) {
	if s := o.enter(line); !s.refused() || !strings.Contains(s.err, words) {
		o.fail("want a refusal with %q, got exit code %d: %s%s", words, s.code, s.out, s.err)
	}
}

// shows runs a line that has to print the given words.
func (o *operator) shows(line, words string) {
	if s := o.enter(line); !strings.Contains(s.out+s.err, words) {
		o.fail("want %q, got exit code %d: %s%s", words, s.code, s.out, s.err)
	}
}

// withBackup turns on db's backups, and returns the ID of one.
func (o *operator) withBackup(db *app) string {
	o.must(o.edit(db, func(f *taskFile) { f.backup = true }))
	o.must("volume backup now db-data_db")
	return o.backupsOf(db.volume)[1]
}

func TestBackupOfARenamedJobGoesToItsSuccessor(t *testing.T) {
	replay(t, func(o *operator, db *app) {
		backup, home := o.withBackup(db), o.dataOf(db).machine
		o.must("stop -purge db")
		o.must("volume handover db-data_db db2")
		o.must("node eligibility -disable " + home)
		o.must(o.edit(db, func(f *taskFile) { f.job = "db2" }) + " -detach")
		o.must("volume restore -to " + machineAfter(home) + " db-data_db " + backup)
		if !db.settled || o.dataOf(db).machine != machineAfter(home) {
			o.fail("db2 doesn't run with the restored data:\n%s", o.cube("status db2").out)
		}
	})
}

func TestRecoveryPlanNamesTheNewOwner(t *testing.T) {
	replay(t, func(o *operator, db *app) {
		o.withBackup(db)
		home := o.named(o.dataOf(db).machine)
		o.must("stop -purge db")
		o.must("volume handover db-data_db db2")
		o.lose(home)
		o.expect(0, "node recover "+home.Name, " db2", "Restored volume db-data_db")
	})
}

func TestRebuiltServersAskAboutEverySilentMachine(t *testing.T) {
	tier.Slow(t)
	replay(t, func(o *operator, db *app) {
		backup, first := o.withBackup(db), o.dataOf(db).machine
		second := o.named(machineAfter(first))
		o.must("volume move db-data_db -to " + second.Name)
		o.strike(second, cutOff)
		o.restoreOnNewServer()
		restore := "volume restore -to " + first + " db-data_db " + backup
		o.refuses(restore, "cube operator resume")
		o.expect(0, "operator resume -plan", "Absent: "+second.Name, "was moved")
		o.expect(0, "operator resume -yes")
		o.refuses(restore, "-machine-is-off "+second.Name)
		o.strike(second, poweredOff)
		o.excuseAbsentCopies()
		o.must(restore)
	})
}

func TestLatestDoesNotRestoreWhatTheJobWasStoppedFor(t *testing.T) {
	replay(t, func(o *operator, db *app) {
		o.withBackup(db)
		o.must("stop db")
		o.refuses("volume restore db-data_db latest", o.backupsOf(db.volume)[2])
		o.must("volume delete db-data_db")
		o.shows("volume restore -to n1 db-data_db latest", "after its job had stopped")
	})
}

// rewritten returns the line that runs an app's file, after each of the texts has been replaced with the one after it.
func (o *operator) rewritten(a *app, texts ...string) string {
	file := filepath.Join(o.dir, "rewritten.hcl")
	o.Servers[0].check(os.WriteFile(file, []byte(strings.NewReplacer(texts...).Replace(a.render(a.taskFile))), 0o600))
	return "run " + file
}

func TestRenamedJobsNeverSwapTheirData(t *testing.T) {
	tier.Slow(t)
	replay(t, func(o *operator, db *app) {
		wiki := &app{name: "wiki", paths: "/data", taskFile: db.taskFile}
		wiki.job = "wiki"
		o.apps = append(o.apps, wiki)
		o.changeSecret(wiki)
		o.must(o.unchanged(wiki))
		o.consents = false
		for _, a := range []*app{db, wiki} {
			o.must("stop " + a.job)
		}
		o.refuses(o.edit(wiki, func(f *taskFile) { f.job = "wiki2" }), "volume handover db-data_wiki wiki2")
		o.must("volume handover db-data_wiki wiki2")
		o.must(o.edit(wiki, func(f *taskFile) { f.job, f.source = "wiki2", "db-data_wiki" }))
		o.must(o.edit(wiki, func(f *taskFile) { f.backup = true })) // Only an owner may do that.
		o.shows(o.edit(db, func(f *taskFile) { f.job = "db2" }), "volume handover db-data_db db2")
	})
}

func TestBackupsSurviveTheRenamingOfAJob(t *testing.T) {
	replay(t, func(o *operator, db *app) {
		o.withBackup(db)
		o.shows("stop db", "last backup")
		o.must("volume handover db-data_db db2")
		if !o.isBackedUp(o.dataOf(db)) {
			o.fail("the handover has dropped the last backup")
		}
		o.refuses(o.edit(db, func(f *taskFile) { f.job, f.backup = "db2", false }), "backups of volume db-data_db")
	})
}

func TestBackupsGoOnForABorrower(t *testing.T) {
	tier.Slow(t)
	replay(t, func(o *operator, db *app) {
		const sharing = "access = \"multi-writer\"\nsource ="
		o.withBackup(db)
		o.must(o.rewritten(db, "source =", sharing))
		home := o.machineOf("db")
		borrower := &app{name: "db", taskFile: taskFile{job: "cron", task: "cron", label: "data", source: "db-data_db",
			destination: "/data", count: 1}}
		o.must(o.rewritten(borrower, "source =", sharing))
		for _, stop := range []string{"stop db", "stop -purge db"} {
			o.must(stop)
			last := o.backupsOf(db.volume)[1]
			home.check(os.WriteFile(filepath.Join(home.DataDir(), "client/volumes", db.volume, stop), nil, 0o600))
			o.pause(70)
			if o.backupsOf(db.volume)[1] == last {
				o.fail("backups have ended")
			}
		}
	})
}

func TestChangeOfTypeNeedsConsent(t *testing.T) {
	replay(t, func(o *operator, db *app) {
		o.must("stop -purge db")
		db.paths = "" // The model knows no job that runs on every node.
		system := o.rewritten(db, `job "db" {`, "job \"db\" {\ntype = \"system\"", "count  = 1", "")
		o.refuses(system, "keep the job's type")
		o.must("volume delete db-data_db")
		o.apps = nil
		o.must(system)
		file := filepath.Join(o.Clients[0].DataDir(), "client/volumes/db-data_db_default_node/file")
		o.Clients[0].check(os.WriteFile(file, nil, 0o600))
		o.must("stop -purge db")
		o.refuses(o.unchanged(db), "keep the job's type")
		edited := func(job, destination string) string {
			return o.rewritten(db, `job "db" {`, "job \""+job+"\" {\ntype = \"system\"", "count  = 1", "",
				`destination = "/data"`, `destination = "`+destination+`"`)
		}
		o.refuses(edited("db", "/elsewhere"), "would no longer find the data")
		o.refuses(edited("db2", "/data"), "keep the name")
		o.consents = false
		o.must(edited("db", "/data"))
	})
}

func TestNoAdviceDeletesTheLastCopy(t *testing.T) {
	tier.Slow(t)
	replay(t, func(o *operator, db *app) {
		backup, first := o.withBackup(db), o.named(o.dataOf(db).machine)
		o.strike(first, poweredOff)
		o.pause(90)
		o.must("volume restore -to " + machineAfter(first.Name) + " db-data_db " + backup)
		o.repair(first)
		o.shows("status", "volume delete -node "+first.Name)
		o.strike(o.named(machineAfter(first.Name)), diskLost)
		o.pause(90)
		if status := o.cube("status").out; strings.Contains(status, "volume delete") {
			o.fail("bad advice:\n%s", status)
		}
	})
}

func TestRebuiltServersRecognizeARecoveredCopy(t *testing.T) {
	tier.Slow(t)
	replay(t, func(o *operator, db *app) {
		o.must("stop db")
		o.must("volume delete db-data_db")
		o.must("volume recover db-data_db")
		o.rebuildServers()
		o.pause(60)
		o.observe()
		if !db.settled {
			o.fail("db doesn't run:\n%s", o.cube("status db").out)
		}
	})
}

func TestCopyThatAnOldVersionBeginsIsGuarded(t *testing.T) {
	replay(t, func(o *operator, db *app) {
		eligibility := func(flag string) {
			for _, m := range o.Clients {
				o.must("node eligibility " + flag + " " + m.Name)
			}
		}
		eligibility("-disable") // The second instance is only placed once the update has failed.
		o.must("task scale -detach db 2")
		o.insist(o.edit(db, func(f *taskFile) { f.source, f.count = "other", 2 }) + " -detach")
		o.must("deployment fail db")
		eligibility("-enable")
		o.pause(15)
		o.refuses(o.edit(db, func(f *taskFile) { f.edit = "again" }), "-accept-loss db-data_db")
		o.refuses("task restart db", "-accept-loss db-data_db")
	})
}

func TestNewestCopyConnectsBeforeItsPredecessor(t *testing.T) {
	tier.Slow(t)
	replay(t, func(o *operator, db *app) {
		first := o.named(o.dataOf(db).machine)
		second := o.named(machineAfter(first.Name))
		o.must(o.edit(db, func(f *taskFile) { f.backup = true }))
		o.must("volume backup now db-data_db")
		o.must("volume restore -to " + second.Name + " db-data_db latest")
		o.strike(second, poweredOff)
		o.strike(first, poweredOff)
		o.rebuildServers() // The servers forget what the second copy replaces.
		o.pause(60)
		o.must("volume restore -to " + machineAfter(second.Name) + " db-data_db latest")
		o.restoreOnNewServer()
		o.repair(second)
		o.resumeCluster()
		o.pause(90)
		if o.dataOf(db).machine != machineAfter(second.Name) {
			o.fail("db went back to %s", o.dataOf(db).place)
		}
	})
}

func TestFailedRestoreOnALostNodeBlocksNoOther(t *testing.T) {
	replay(t, func(o *operator, db *app) {
		m := o.named(o.dataOf(db).machine)
		o.must(o.edit(db, func(f *taskFile) { f.backup = true }))
		o.must("volume backup now db-data_db")
		o.strike(m, poweredOff)
		o.insist("volume restore db-data_db latest") // The node still looks ready.
		o.pause(60)
		o.must("volume restore -to " + machineAfter(m.Name) + " db-data_db latest")
		o.repair(m)
		o.pause(30)
		o.shows("status", "A second copy needs a decision")
	})
}

func TestAdviceIfOnlyALostNodeHasTheHostVolume(t *testing.T) {
	tier.Slow(t)
	withOperator(t, 10, func(o *operator) { // Only n1 has the directory.
		o.must("stop db")
		o.consents = true
		o.must("volume release -node n1 db-data")
		o.strike(o.named("n1"), poweredOff)
		o.pause(60)
		o.must(o.unchanged(o.apps[0]) + " -detach")
		o.shows("status db", "cube volume create")
	})
}

func TestAdviceIfANamespaceLosesItsHostVolume(t *testing.T) {
	withOperator(t, 3, func(o *operator) { // The job is in a namespace, and only n1 has the directory.
		o.must("stop db")
		o.consents = true
		o.must("volume release -node n1 db-data")
		o.strike(o.named("n1"), diskLost)
		o.pause(60)
		o.must(o.unchanged(o.apps[0]) + " -detach")
		o.insist("node remove n1")
		o.pause(10)
		o.shows("status db", "cube volume create -node <node> shop:db-data_db_shop")
		o.must("volume create -node n2 shop:db-data_db_shop")
		o.must(o.unchanged(o.apps[0]))
	})
}

func TestAdviceIfARemovedInstanceHasTheOnlyHostVolume(t *testing.T) {
	withOperator(t, 3, func(o *operator) { // Only n1 has the directory.
		o.consents = true
		m := o.named("n1")
		lost := m.nodeID()
		o.must("task scale -detach db 2")
		o.strike(m, diskLost)
		o.pause(60)
		o.repair(m) // It is a new node, so db[1] gets the directory.
		o.pause(30)
		o.must("volume release -node " + lost + " db-data")
		o.must("task scale -detach db 1")
		release := "volume release -node " + m.nodeID()[:8] + " db-data" // The old node has the same name.
		o.shows("status db", "cube "+release)
		o.must(release)
		if !o.apps[0].settled {
			o.fail("db is not back:\n%s", o.cube("status db").out)
		}
	})
}

// Only the record of the second directory says that it has the job's data.
func TestRestoreAsksAboutAForgottenHostVolume(t *testing.T) {
	tier.Slow(t)
	withOperator(t, 1, func(o *operator) {
		db := o.apps[0]
		o.consents = true
		o.must(o.edit(db, func(f *taskFile) { f.backup = true }))
		o.must("volume backup now db-data")
		backup, first := o.backupsOf(db.volume)[1], o.dataOf(db).machine
		o.saveCluster()
		o.must("node eligibility -disable " + first)
		o.wipeVolume(db)
		o.must("stop db")
		o.strike(o.named(first), poweredOff)
		o.pause(60)
		o.must("volume release -node " + first + " db-data")
		o.must(o.unchanged(db))
		o.repair(o.named(first))
		o.must("volume release -node " + first + " db-data")
		o.rebuildServers()
		o.refuses("volume restore -to "+first+" db-data "+backup, "on "+o.dataOf(db).machine)
	}, func(o *operator) { o.hosts = []string{"n1", "n2", "n3"} })
}

func TestRebuiltServersRecognizeACopyThatWasRecoveredOverAnother(t *testing.T) {
	tier.Slow(t)
	replay(t, func(o *operator, db *app) {
		o.must("stop db")
		o.must("volume delete db-data_db")
		o.must(o.unchanged(db))
		o.must("volume recover db-data_db")
		o.rebuildServers()
		if !db.settled {
			o.fail("db doesn't run:\n%s", o.cube("status db").out)
		}
	})
}

func TestWipedVolumeWithBackupsStaysGuarded(t *testing.T) {
	withOperator(t, 1, func(o *operator) { // Compose doesn't restart the program, so no start reveals the wipe.
		db := o.apps[0]
		o.wipeVolume(db)
		o.pause(10)
		o.enter("volume move db-data_db -to " + machineAfter(o.dataOf(db).machine))
		o.pause(10)
		o.refuses(o.edit(db, func(f *taskFile) { f.backup = false }), "-accept-loss db-data_db")
		o.refuses(o.edit(db, func(f *taskFile) { f.inner = "volume" }), "-accept-loss db-data_db")
	}, variety{compose: true, postgres: true}.apply)
}

func TestWipedDirectoryWithBackupsStaysGuarded(t *testing.T) {
	withOperator(t, 1, func(o *operator) {
		db := o.apps[0]
		o.wipeVolume(db)
		o.refuses(o.edit(db, func(f *taskFile) { f.inner = "scratch" }), "-accept-loss db-data")
	}, variety{compose: true, postgres: true}.apply, func(o *operator) { o.hosts = []string{"n1"} })
}

// The job has had the source twice: as a directory of n1, and, while n1 was lost, as a volume of its own.
func TestHandoverLeavesTheVolumeOfAnotherKind(t *testing.T) {
	withOperator(t, 1, func(o *operator) {
		db, n1 := o.apps[0], o.named("n1")
		o.consents = true
		o.lose(n1)
		o.expect(0, "node recover n1")
		o.must(o.unchanged(db))
		o.repair(n1)
		o.pause(30)
		o.must("stop -purge db")
		o.expect(2, o.edit(db, func(f *taskFile) { f.job = "db2" }), "cube volume handover -node n1 db-data db2")
		o.consents = false
		o.must("volume handover -node n1 db-data db2")
		o.Runs("db2", 1, time.Minute)
		o.must("task restart db2")
		o.must(o.edit(db, func(f *taskFile) { f.edit = "next" }))
	}, func(o *operator) { o.hosts = []string{"n1"} })
}

func TestAdviceSelectsTheDirectoryToHandOver(t *testing.T) {
	withOperator(t, 1, func(o *operator) {
		db := o.apps[0]
		o.consents = true
		o.must("stop db")
		o.must(o.edit(db, func(f *taskFile) { f.job = "db2" }))
		o.must("stop db2")
		rename := o.edit(db, func(f *taskFile) { f.job = "db3" })
		advice := "volume handover -node " + o.dataOf(db).machine + " db-data db3"
		o.refuses(rename, advice)
		o.consents = false
		o.must(advice)
		o.must(rename)
	}, func(o *operator) { o.hosts = []string{"n1", "n2"} })
}

func TestMachineRejoinsAfterARestoreOntoItsNewDisk(t *testing.T) {
	tier.Slow(t)
	replay(t, func(o *operator, db *app) {
		m := o.named(o.dataOf(db).machine)
		o.withBackup(db)
		for range 3 { // The order of the machine's identities is random.
			o.strike(m, diskLost)
			o.repair(m)
			o.pause(60)
			o.must("volume restore -to " + m.nodeID() + " db-data_db latest")
		}
		o.rejoin(m)
		o.pause(60)
		o.observe()
		if !db.settled {
			o.fail("db doesn't run:\n%s", o.cube("status db").out)
		}
	})
}

func TestMoveMeansTheDirectoryThatHasTheData(t *testing.T) {
	withOperator(t, 1, func(o *operator) {
		db := o.apps[0]
		other := map[string]string{"n1": "n2", "n2": "n1"}[o.dataOf(db).machine]
		o.consents = true
		o.must(o.edit(db, func(f *taskFile) { f.inner = "volume" }))
		o.refuses("volume move -to "+other+" db-data", "choose another node")
		o.must("volume move -to n3 db-data")
	}, variety{compose: true, nested: true}.apply, func(o *operator) { o.hosts = []string{"n1", "n2"} })
}

func TestNoAdviceReleasesACopyThatCubeHasMade(t *testing.T) {
	withOperator(t, 1, func(o *operator) {
		db := o.apps[0]
		o.consents = true
		o.must("stop db")
		o.must("volume move -to n3 db-data")
		o.must("volume release -node n1 db-data")
		o.must(o.edit(db, func(f *taskFile) { f.job, f.count = "db2", 2 }) + " -detach")
		if status := o.cube("status db2").out; strings.Contains(status, "volume release") ||
			!strings.Contains(status, "lower the count") {
			o.fail("the advice is:\n%s", status)
		}
	}, func(o *operator) { o.hosts = []string{"n1"} })
}

func TestFailedUpdateDoesNotReturnToTheOldVolume(t *testing.T) {
	replay(t, func(o *operator, db *app) {
		first := o.machineOf("db")
		programs := func() []*program { return o.programs.find(func(p *program) bool { return p.dataset.app == "db" }) }
		o.eligible(first, false)
		o.insist(o.edit(db, func(f *taskFile) { f.source = "db-data2" }) + " -detach")
		o.pause(3)
		o.must("deployment fail db")
		second := programs()[0].place.machine
		o.eligible(first, true)
		o.lose(o.named(second))
		o.must("node remove -force " + second)
		if running := programs(); len(running) > 0 {
			o.fail("the database runs in %v", running[0].place)
		}
	})
}

func TestVolumeOfAStartingInstanceIsGuarded(t *testing.T) {
	replay(t, func(o *operator, db *app) {
		o.must("stop db")
		o.insist(o.edit(db, func(f *taskFile) { f.source = "db-data2" }) + " -detach")
		o.refuses(o.edit(db, func(f *taskFile) { f.source = "db-data3" })+" -detach", "-accept-loss db-data2")
	})
}

func TestRestoreThatUndoesARenameKeepsTheHostPath(t *testing.T) {
	tier.Slow(t)
	for _, name := range []string{"db", "db2"} {
		withOperator(t, 1, func(o *operator) {
			db := o.apps[0]
			o.must(o.edit(db, func(f *taskFile) { f.task = "db2" }))
			o.rebuildServers()
			o.refuses(o.edit(db, func(f *taskFile) { f.task, f.inner = name, "" }), "-accept-loss /srv/db")
			if s := o.enter(o.edit(db, func(f *taskFile) { f.task, f.edit = name, "again" })); s.code != 0 {
				o.fail("a harmless edit has failed: %s%s", s.out, s.err)
			}
		}, variety{nested: true, onHost: true}.apply)
	}
}

func TestSecondRestoreKeepsTheCopyThatWasChosenLast(t *testing.T) {
	tier.Slow(t)
	withOperator(t, 1, func(o *operator) {
		o.consents = true
		first := o.machineOf("db")
		absent := o.named(machineAfter(first.Name))
		o.must("volume move db-data_db -to " + absent.Name)
		o.strike(absent, poweredOff)
		o.rebuildServers()
		o.must("volume restore db-data_db latest -to " + first.Name)
		o.repair(absent)
		for range 3 { // The nodes report in a random order.
			o.pause(30)
			o.observe()
			o.rebuildServers()
			o.pause(30)
			if now := o.machineOf("db"); now != first {
				o.fail("db has gone back to the copy on %s", now.Name)
			}
		}
	}, variety{postgres: true}.apply)
}

// The servers have forgotten the recovery, and its copy is lost. Only the store knows that the first copy is outdated.
func TestOutdatedCopyIsReportedAfterARestore(t *testing.T) {
	tier.Slow(t)
	withOperator(t, 1, func(o *operator) {
		o.consents = true
		first := o.machineOf("db")
		o.strike(first, poweredOff)
		o.pause(60)
		o.must("node recover " + first.Name)
		o.pause(60)
		second := o.machineOf("db")
		o.strike(second, diskLost)
		o.repair(second)
		o.rebuildServers()
		o.repair(first)
		o.pause(150)
		o.observe()
		if !o.seemsRolledBack() || o.writesOn(o.apps[0], first) {
			o.fail("the outdated copy is not reported, or takes writes:\n%s", o.cube("status").out)
		}
		o.decideRollbacks()
	}, variety{postgres: true}.apply)
}
