package cubetest

import (
	"os"
	"slices"
	"testing"

	"cube/api"
	"cube/internal/test/tier"
)

// withTwoStores runs a story about a database that has backups in the operator's store, and in a second one.
func withTwoStores(t *testing.T, story func(o *operator, db *app, home *Agent, second string)) {
	second := t.TempDir() + "/second"
	if err := os.Mkdir(second, 0o700); err != nil {
		t.Fatal(err)
	}
	withOperator(t, 1, func(o *operator) {
		db := o.apps[0]
		o.consents = true
		o.must(o.edit(db, func(f *taskFile) { f.backup = true }))
		o.pause(90)
		story(o, db, o.machineOf("db"), second)
	}, func(o *operator) { o.moreStores = []api.BackupStore{{To: second, Every: "24h"}} })
}

// breakStore makes a store fail until repair is called.
func (o *operator) breakStore(dir string) (repair func()) {
	check := o.Servers[0].check
	check(os.Rename(dir, dir+".off"))
	check(os.WriteFile(dir, nil, 0o600))
	return func() {
		check(os.Remove(dir))
		check(os.Rename(dir+".off", dir))
	}
}

func (o *operator) expectRollback(want bool) {
	if o.seemsRolledBack() != want {
		o.fail("want a rollback to be %t:\n%s", want, o.cube("status").out)
	}
}

func TestRollbackStopsTheWritersUntilSomebodyDecides(t *testing.T) {
	for _, decision := range []string{"volume restore db-data_db latest",
		"volume backup now -accept-loss db-data_db db-data_db"} {
		withOperator(t, 1, func(o *operator) {
			db, home := o.apps[0], o.machineOf("db")
			o.consents = true
			goBack := o.snapshotDisk(home)
			o.must("volume backup now db-data_db")
			goBack()
			o.repair(home)
			o.pause(20)
			o.enter("task restart -detach db")
			o.pause(20)
			if o.writesOn(db, home) {
				o.fail("db takes writes:\n%s", o.cube("status").out)
			}
			o.shows("status", "are stopped until then")
			o.shows("status db", "older data than its backup")
			o.must(decision)
			o.pause(20)
			o.keepsWriting(db, home)
			o.expectRollback(false)
		}, variety{postgres: true}.apply)
	}
}

func TestAcceptedRollbackStaysAcceptedUntilTheNextOne(t *testing.T) {
	tier.Slow(t)
	second := t.TempDir()
	withOperator(t, 1, func(o *operator) {
		db, home := o.apps[0], o.machineOf("db")
		o.consents = true
		rollBack := func() {
			goBack := o.snapshotDisk(home)
			o.must("volume backup now db-data_db")
			goBack()
			o.repair(home)
			o.pause(30)
			if o.writesOn(db, home) {
				o.fail("db takes writes:\n%s", o.cube("status").out)
			}
		}
		const accept = "volume backup now -accept-loss db-data_db db-data_db"
		rollBack()
		repair := o.breakStore(second)
		o.expect(1, accept)
		repair()
		o.pause(200) // The second store finds that the database doesn't continue its log.
		o.keepsWriting(db, home)
		o.must(accept)
		o.expectRollback(false)
		rollBack()
	}, variety{postgres: true}.apply, func(o *operator) { o.moreStores = []api.BackupStore{{To: second}} })
}

func TestAcceptedRollbackNeedsNoStore(t *testing.T) {
	tier.Slow(t)
	withTwoStores(t, func(o *operator, db *app, home *Agent, second string) {
		goBack := o.snapshotDisk(home)
		o.pause(200)
		goBack()
		o.repair(home)
		o.pause(30)
		defer o.breakStore(second)()
		defer o.breakStore(o.store())()
		o.expect(1, "volume backup now -accept-loss "+db.volume+" "+db.volume)
		o.pause(30)
		o.keepsWriting(db, home)
	})
}

func TestRollbackIsFoundWithoutTheStoreThatHasTheNewerData(t *testing.T) {
	tier.Slow(t)
	withTwoStores(t, func(o *operator, db *app, home *Agent, second string) {
		repair := o.breakStore(second)
		goBack := o.snapshotDisk(home)
		o.pause(300)
		goBack()
		repair()
		repair = o.breakStore(o.store())
		o.repair(home)
		o.pause(30)
		if o.writesOn(db, home) {
			o.fail("db takes writes:\n%s", o.cube("status").out)
		}
		o.refuses("volume move -to "+machineAfter(home.Name)+" "+db.volume, "older data than its backup")
		o.pause(900)
		repair()
		o.pause(300)
		o.expectRollback(true)
	})
}

func TestRollbackIsDecidedForAllStores(t *testing.T) {
	tier.Slow(t)
	withTwoStores(t, func(o *operator, db *app, home *Agent, second string) {
		goBack := o.snapshotDisk(home)
		o.pause(900)
		goBack()
		o.repair(home)
		o.pause(150)
		repair := o.breakStore(second)
		o.insist("volume backup now -accept-loss " + db.volume + " " + db.volume)
		o.expectRollback(false)
		repair()
		o.pause(400)
		o.expectRollback(false)
		o.checkBackups(db)
	})
}

func TestRollbackOfAStoppedJob(t *testing.T) {
	tier.Slow(t)
	withTwoStores(t, func(o *operator, db *app, home *Agent, _ string) {
		goBack := o.snapshotDisk(home)
		o.pause(200)
		o.must("stop db")
		o.pause(60)
		goBack()
		o.repair(home)
		o.pause(150)
		o.expectRollback(true)
		o.decideRollbacks()
	})
}

func TestRollbackBlocksNothingOnceTheBackupsHaveEnded(t *testing.T) {
	tier.Slow(t)
	withTwoStores(t, func(o *operator, db *app, home *Agent, _ string) {
		goBack := o.snapshotDisk(home)
		o.pause(200)
		o.must(o.edit(db, func(f *taskFile) { f.backup = false }))
		goBack()
		o.repair(home)
		o.pause(150)
		o.expectRollback(false)
		o.must("volume move -to " + machineAfter(home.Name) + " " + db.volume)
	})
}

func TestNoticeOfAGapEndsWhileItsMachineIsDown(t *testing.T) {
	tier.Slow(t)
	withOperator(t, 1, func(o *operator) {
		home := o.machineOf("db")
		o.consents = true
		goBack := o.snapshotDisk(home)
		o.must("volume backup now db-data_db")
		goBack()
		o.repair(home)
		o.pause(30)
		o.must("volume backup now -accept-loss db-data_db db-data_db")
		o.pause(120)
		isGap := func(a alarm) bool { return a.kind == api.KindBackupGap }
		if !slices.ContainsFunc(o.pager.alarms(), isGap) {
			o.fail("no message tells of the gap")
		}
		o.lose(home)
		home.check(o.pager.awaitClosed(func(a alarm) bool { return !isGap(a) }))
	}, variety{postgres: true}.apply, withPager)
}
