package cubetest

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"cube/client/driver"
	"cube/internal/test/tier"
)

// replayShared is like replay, but db's data is in a directory that all machines share.
func replayShared(t *testing.T, story func(o *operator, db *app)) {
	withOperator(t, 5, func(o *operator) {
		if !o.shared {
			t.Fatal("the seed has no shared directory")
		}
		story(o, o.apps[0])
		o.observe()
		if !o.apps[0].settled {
			o.fail("db doesn't run:\n%s", o.cube("status "+o.apps[0].job).out)
		}
	})
}

func TestSharedDirectoryNeverHasTwoWriters(t *testing.T) {
	tier.Slow(t)
	leave := func(o *operator, db *app) { o.must("node eligibility -disable " + o.dataOf(db).machine) }
	for name, story := range map[string]func(*operator, *app){
		"drain": func(o *operator, db *app) {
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
			o.rebuildServers()
		},
		"renamed job and removed node": func(o *operator, db *app) {
			o.consents = true
			m := o.named(o.dataOf(db).machine)
			o.strike(m, cutOff)
			o.must("node remove -force " + m.Name)
			o.must("stop db")
			o.must(o.edit(db, func(f *taskFile) { f.job = "db2" }) + " -detach")
			o.strike(m, poweredOff)
			o.insist("node recover " + m.Name) // Another app may have lost a volume.
			o.pause(15)
		},
		"scaling": func(o *operator, db *app) { o.refuses("task scale db 2", "corrupts a database") },
		"cluster restore": func(o *operator, db *app) {
			leave(o, db)
			o.must("task restart db")
			o.rebuildServers()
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
			o.rebuildServers()
		},
		"scaling up from 0": func(o *operator, db *app) {
			o.must("task scale db 0")
			o.refuses(o.edit(db, func(f *taskFile) { f.job, f.count = "db2", 1 }), "corrupts a database")
			o.must("task scale db 1")
		},
		"rejoin": func(o *operator, db *app) {
			o.rejoin(o.named(o.dataOf(db).machine))
			o.pause(90)
		},
		"lost machine": func(o *operator, db *app) {
			o.consents = true
			o.strike(o.named(o.dataOf(db).machine), poweredOff)
			o.pause(90)
			o.shows("status", "may still write to shared directory db-data")
			advice := "node recover " + o.dataOf(db).machine
			o.shows("status db", advice)
			o.refuses(advice, "-machine-is-off")
			o.insist(advice)
			o.pause(15)
		},
		"crashed agent": func(o *operator, db *app) {
			m := o.named(o.dataOf(db).machine)
			o.strike(m, crashed)
			o.pause(90)
			// The other app may be on the same machine.
			o.refuses("node recover -accept-loss blog-data_blog -machine-is-off "+m.Name+" "+m.Name, "is still on")
			o.repair(m)
			o.pause(60)
		},
		"routine changes": func(o *operator, db *app) {
			o.must("rebalance")
			leave(o, db)
			o.must(o.edit(db, func(f *taskFile) { f.edit = "new" }))
			leave(o, db)
			o.must("task restart db")
			o.stopInstance(db)
			o.pause(20)
		},
	} {
		t.Run(name, func(t *testing.T) { replayShared(t, story) })
	}
}

// sharedJob returns the line that runs a task which mounts the shared directory, but writes nothing.
func (o *operator) sharedJob(name, inTask, inVolume string) string {
	file := filepath.Join(o.dir, name+".hcl")
	block := "volume \"db-data\" {\ndestination = \"/data\"\n" + inVolume + "\n}"
	o.Servers[0].check(os.WriteFile(file, []byte(fakeTask(name, inTask, block)), 0o600))
	return "run " + file
}

func TestSharedDirectoryIsNoVolume(t *testing.T) {
	replayShared(t, func(o *operator, db *app) {
		for _, line := range []string{"status %s", "move -to n2 %s", "release %s", "delete %s", "recover %s",
			"backup now %s", "backup verify %s", "backup rehearse %s", "restore %s latest", "create -node n1 %s",
			"import %s " + filepath.Join(o.disks(), "nfs")} {
			o.refuses("volume "+fmt.Sprintf(line, "db-data"), "a shared directory")
		}
		o.refuses(o.sharedJob("db", "", "backup {}"), "which Cube doesn't back up")
		for _, key := range []string{`subpath = "a"`, `seed = "./db.hcl"`, "replicated = true"} {
			o.refuses(o.sharedJob("db", "", key), "is a shared directory")
		}
	})
}

func TestLeavingAVolumeForASharedDirectoryNeedsConsent(t *testing.T) {
	replayShared(t, func(o *operator, db *app) {
		o.consents = true
		o.must(o.edit(db, func(f *taskFile) { f.source = "other" }))
		back := o.edit(db, func(f *taskFile) { f.source = "db-data" })
		o.refuses(back, "would no longer see its data in volume other_db")
		o.must(back)
	})
}

func TestNothingStartsInAnUnmountedSharedDirectory(t *testing.T) {
	tier.Slow(t)
	replayShared(t, func(o *operator, db *app) {
		record := func(m *Agent) string { return filepath.Join(m.cfg.DataDir, "client", "mounts", "db-data") }
		for _, m := range o.Clients { // This says that the directory was a mount point.
			m.check(os.WriteFile(record(m), []byte(filepath.Join(o.disks(), "nfs")), 0o600))
		}
		ofDB := func(p *program) bool { return p.dataset.app == "db" }
		p := o.programs.find(ofDB)[0]
		o.named(p.place.machine).Engine.Kill(p.handle.Key.Allocation, driver.Exit{Code: 1})
		o.pause(120)
		if len(o.programs.find(ofDB)) > 0 {
			o.fail("db has restarted")
		}
		o.must("stop -purge db")
		o.must(o.unchanged(db) + " -detach")
		o.shows("status db", "shared directory db-data is unmounted")
		o.Clients[0].check(os.Remove(record(o.Clients[0])))
		o.pause(90)
	})
}

func TestOnlySingleWritersWaitForALostNode(t *testing.T) {
	tier.Slow(t)
	withOperator(t, 5, func(o *operator) {
		o.must("stop db")
		o.must(o.sharedJob("uploads", "count = 4", `access = "multi-writer"`))
		o.must(o.sharedJob("ledger", "disconnect {\nlost_after = \"1h\"\nreplace = true\n}", ""))
		o.must(o.sharedJob("reader", "count = 4", "read_only = true"))
		m := o.named(o.Runs("ledger", 1, time.Minute)[0].NodeName)
		o.lose(m)
		o.Runs("uploads", 4, time.Minute)
		o.Runs("reader", 4, time.Minute)
		o.shows("status ledger", "may still write to shared directory")
		o.consents = true
		o.insist("node recover " + m.Name)
		o.pause(30)
		if o.named(o.Runs("ledger", 1, time.Minute)[0].NodeName) == m {
			o.fail("ledger has not moved")
		}
	})
}

func TestNameThatIsOnlySharedOnSomeNodes(t *testing.T) {
	tier.Slow(t)
	replayShared(t, func(o *operator, db *app) {
		m := o.named(machineAfter(o.dataOf(db).machine))
		m.check(m.Stop())
		m.cfg.Client.Volumes[0].Shared = false
		m.cfg.Client.Volumes[0].Path = o.t.TempDir()
		m.Start()
		o.pause(30)
		o.refuses(o.sharedJob("new", "", "read_only = true"), "but a volume on another node")
		o.must("node eligibility -disable " + o.dataOf(db).machine)
		o.must(o.edit(db, func(f *taskFile) { f.edit = "new" }))
	})
}

func TestWhoMayMountASharedDirectory(t *testing.T) {
	replayShared(t, func(o *operator, db *app) {
		line := o.sharedJob("spy", "", "read_only = true")
		o.refuses(line+" -namespace other", "may not use shared directory")
		o.must("namespace set review -previews 2 -preview-domain pr.test")
		o.refuses(line+" -namespace review -preview 1", "the shared directory db-data")
	})
}
