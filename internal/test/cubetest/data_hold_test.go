package cubetest

import (
	"testing"

	"cube/api"
	"cube/client/driver"
	"cube/internal/test/tier"
)

// keepsWriting checks that the app's only program runs on the given machine, and returns it.
func (o *operator) keepsWriting(a *app, m *Agent) *program {
	o.t.Helper()
	writers := o.programs.find(func(p *program) bool { return p.dataset.app == a.name })
	if len(writers) != 1 || writers[0].place.machine != m.Name {
		o.t.Fatalf("want one writer on %s, got %+v:\n%s", m.Name, writers, o.cube("status "+a.job).out)
	}
	return writers[0]
}

func TestHoldKeepsAMovedDatabaseRunning(t *testing.T) {
	replay(t, func(o *operator, db *app) {
		second := o.named(machineAfter(o.dataOf(db).machine))
		o.must("volume move db-data_db -to " + second.Name)
		o.refuses("operator backup restore "+o.snapshotFile(), "this cluster is in use")
		orphan := o.keepsWriting(db, second)
		o.restoreOnNewServer()
		o.expect(0, "operator resume -plan", "3 of 3", "newer db[0]", "db-data_db has a newer copy", "revoked")
		o.expect(0, "operator resume -plan -json", `"Kind": "newer"`)
		o.shows("status", "cube operator resume")
		o.shows("status db", "cube operator resume")
		o.refuses("volume release db-data_db", "cube operator resume")
		o.refuses("volume move db-data_db -to "+machineAfter(second.Name), "cube operator resume")

		o.crashLeader()
		second.Engine.Kill(orphan.handle.Key.Allocation, driver.Exit{Code: 1})
		o.pause(30)
		o.strike(second, crashed)
		o.repair(second)
		o.pause(30)
		if o.keepsWriting(db, second).id != orphan.id {
			o.fail("the instance was replaced during the hold")
		}
		o.must("operator resume")
		o.keepsWriting(db, second)
		if !db.settled {
			o.fail("db doesn't run:\n%s", o.cube("status db").out)
		}
	})
}

func TestLateNodeKeepsItsDatabase(t *testing.T) {
	tier.Slow(t)
	replay(t, func(o *operator, db *app) {
		m := o.named(o.dataOf(db).machine)
		before := o.keepsWriting(db, m)
		o.strike(m, cutOff)
		o.restoreOnNewServer()
		WantCode(o.t, o.Leader().API().Resume(o.t.Context(), api.WriteMeta{}), api.CodeBusy)
		o.expect(0, "operator resume -yes", "Absent: "+m.Name, "db waits")
		o.repair(m)
		o.pause(30)
		o.observe()
		if o.keepsWriting(db, m) != before || !db.settled {
			o.fail("db was restarted:\n%s", o.cube("status db").out)
		}
	})
}

func TestNewerFileCanBeRunDuringTheHold(t *testing.T) {
	tier.Slow(t)
	replay(t, func(o *operator, db *app) {
		newer := func(f *taskFile) { f.source = "other" }
		o.must(o.edit(db, newer))
		before := o.dataOf(db)
		o.restoreOnNewServer()
		o.must(o.edit(db, newer) + " -detach")
		o.pause(15 * 60) // longer than the deadlines of its deployment
		o.must("operator resume")
		o.pause(30)
		o.observe()
		if !db.settled || !continues(o.dataOf(db).rows, before.rows) {
			o.fail("db doesn't go on with its data:\n%s", o.cube("status db").out)
		}
	})
}

func TestEmptiedSuccessorCanBeReleased(t *testing.T) {
	tier.Slow(t)
	replay(t, func(o *operator, db *app) {
		o.withBackup(db)
		o.must("volume restore -to " + machineAfter(o.dataOf(db).machine) + " db-data_db latest")
		o.wipeVolume(db)
		o.pause(30)
		o.rebuildServers()
		o.must("volume release db-data_db")
	})
}

func TestRestoredClusterLearnsWhereAHostPathWasWritten(t *testing.T) {
	replay(t, func(o *operator, _ *app) {
		m, source := o.Clients[1], fakeTask("shop", `config { host_paths = ["/srv/shop:/data"] }`)
		o.runOn(m, "default", source)
		o.restoreOnNewServer()
		o.Submit(source)
		o.must("operator resume")
		o.must("node drain -detach " + m.Name)
		o.shows("status shop", "must run on "+m.Name)
	})
}
