package cubetest

import "testing"

// replayShared is like replay, but db's volume is a directory that all machines share.
func replayShared(t *testing.T, story func(o *operator, db *app)) {
	withOperator(t, 5, func(o *operator) {
		if !o.shared {
			t.Fatal("the seed has no shared volume")
		}
		story(o, o.apps[0])
		if o.observe(); !o.apps[0].settled {
			o.fail("db doesn't run:\n%s", o.cube("status "+o.apps[0].job).out)
		}
	})
}

func TestSharedVolumeNeverHasTwoWriters(t *testing.T) {
	leave := func(o *operator, db *app) { o.must("node eligibility -disable " + o.dataOf(db).machine) }
	for name, story := range map[string]func(*operator, *app){
		"drain": func(o *operator, db *app) {
			o.consents = true // Another app may have files in an image's VOLUME.
			o.must("node drain -detach " + o.dataOf(db).machine)
		},
		"drain after a failed deployment": func(o *operator, db *app) {
			o.consents = true
			o.insist(o.edit(db, func(f *taskFile) { f.source = "other" }) + " -detach")
			o.must("deployment fail db")
			o.must("node drain -detach " + o.dataOf(db).machine)
			o.must("task revert db 1")
		},
		"renamed task": func(o *operator, db *app) {
			leave(o, db)
			o.must(o.edit(db, func(f *taskFile) { f.task = "sql" }) + " -detach")
		},
		"renamed job": func(o *operator, db *app) {
			leave(o, db)
			rename := o.edit(db, func(f *taskFile) { f.job = "db2" }) + " -detach"
			o.refuses(rename, "corrupts a database")
			o.enter("stop -detach db")
			o.must(rename)
		},
		"renamed job and cluster restore": func(o *operator, db *app) {
			o.consents = true
			leave(o, db)
			o.must("stop db")
			o.must(o.edit(db, func(f *taskFile) { f.job = "db2" }))
			o.must("operator backup restore " + o.snapshotFile())
		},
		"renamed job and removed node": func(o *operator, db *app) {
			o.consents = true
			m := o.named(o.dataOf(db).machine)
			o.strike(m, cutOff)
			o.must("node remove -force " + m.Name)
			o.must("stop db")
			o.must(o.edit(db, func(f *taskFile) { f.job = "db2" }) + " -detach")
			o.strike(m, poweredOff)
			o.must("volume release db-data")
		},
		"scaling": func(o *operator, db *app) { o.refuses("task scale db 2", "corrupts a database") },
		"cluster restore": func(o *operator, db *app) {
			leave(o, db)
			o.must("task restart db")
			o.must("operator backup restore " + o.snapshotFile())
		},
		"drain and new servers": func(o *operator, db *app) {
			o.consents = true
			o.must("node drain -detach " + o.dataOf(db).machine)
			o.rebuildServers() // This makes the first node forget its instance.
			o.pause(30)
			leave(o, db)
			o.must("task restart db")
			o.rebuildServers()
			o.pause(30)
		},
		"purged job and cluster restore": func(o *operator, db *app) {
			o.consents = true
			leave(o, db)
			o.must("stop -purge db")
			o.must(o.edit(db, func(f *taskFile) { f.job = "db2" }))
			o.must("operator backup restore " + o.snapshotFile())
		},
		"scaling up from 0": func(o *operator, db *app) {
			o.must("task scale db 0")
			o.must(o.edit(db, func(f *taskFile) { f.job, f.count = "db2", 1 }))
			o.refuses("task scale db 1", "corrupts a database")
			o.must("stop db")
		},
		"rejoin": func(o *operator, db *app) {
			o.rejoin(o.named(o.dataOf(db).machine))
			o.pause(90)
		},
		"lost machine": func(o *operator, db *app) {
			o.consents = true
			o.strike(o.named(o.dataOf(db).machine), poweredOff)
			o.pause(90)
			o.shows("status", "Job db waits for its last writer")
			o.must("volume release db-data")
		},
	} {
		t.Run(name, func(t *testing.T) { replayShared(t, story) })
	}
}

func TestSharedVolumeStaysGuardedOnAnotherNode(t *testing.T) {
	replayShared(t, func(o *operator, db *app) {
		o.must("node eligibility -disable " + o.dataOf(db).machine)
		o.must("task restart db")
		o.refuses(o.edit(db, func(f *taskFile) { f.source = "other" }), "would no longer see its data")
	})
}

func TestReleasedSharedVolumeKeepsItsBackups(t *testing.T) {
	for _, stop := range []string{"stop -purge db", "task scale db 0"} {
		replayShared(t, func(o *operator, db *app) {
			o.must(o.edit(db, func(f *taskFile) { f.backup = true }))
			o.must(stop)
			o.must("volume release -node " + o.dataOf(db).machine + " db-data")
			o.refuses(o.edit(db, func(f *taskFile) { f.backup = false }), "-accept-loss db-data")
			o.must(o.unchanged(db))
		})
	}
}

func TestSharedVolumeKeepsItsBackupsInARenamedJob(t *testing.T) {
	for _, stop := range []string{"stop db", "stop -purge db"} {
		replayShared(t, func(o *operator, db *app) {
			o.must(o.edit(db, func(f *taskFile) { f.backup = true }))
			o.must(stop)
			o.refuses(o.edit(db, func(f *taskFile) { f.job, f.backup = "db2", false }), "-accept-loss db-data")
			o.must(o.edit(db, func(f *taskFile) { f.job = "db2" }))
		})
	}
}
