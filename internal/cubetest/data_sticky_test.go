package cubetest

import (
	"path/filepath"
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

// TestCarelessWithStickyDisks is like TestCarelessOperator for apps that keep their rows in sticky disks. Those have no
// backups and no trash, and each instance has its own, so scaling up splits nothing.
func TestCarelessWithStickyDisks(t *testing.T) {
	search(t, 4, func(t *testing.T, seed uint64) { withOperator(t, seed, (*operator).history, useStickyDisks) })
}

func useStickyDisks(o *operator) { o.sticky = true }

func (a *app) useStickyDisk() {
	a.sticky = true
	a.paths = a.destination
	a.backup = false
}

func (o *operator) stickyCommands() []action {
	update := func(a *app) string { return o.edit(a, func(f *taskFile) { f.edit = renamed(f.edit) }) }
	risky := func(change func(*taskFile)) func(*app) {
		return func(a *app) { o.try("%s", o.edit(a, change)) }
	}
	return append(o.clusterCommands(), []action{
		{8, func(a *app) { o.harmless(a, "%s %s", update(a), o.maybeDetach()) }},
		{3, func(a *app) { o.harmless(a, "task restart %s", a.job) }},
		{2, o.stopInstance},
		{1, o.changeSecret},
		{1, func(a *app) { o.try("%s -detach", update(a)); o.try("deployment fail %s", a.job) }},
		{2, risky(func(f *taskFile) { f.task = renamed(f.task) })},
		{1, risky(func(f *taskFile) { f.destination = pick(o.r, "", "/elsewhere") })},
		{2, risky(func(f *taskFile) { f.destination = "/data" })},
		{3, func(a *app) { o.try("task revert %s %s", a.job, pick(o.r, "", "previous", "1", "2")) }},
		{4, func(a *app) { o.try("task scale %s %d", a.job, 3-a.count) }},
		{2, func(a *app) { o.harmless(a, "task scale %s 0", a.job) }},
		{2, func(a *app) { o.harmless(a, "stop %s", a.job) }},
		{2, func(a *app) { o.try("stop -purge %s", a.job) }},
		{6, o.moveStickyDisk},
		{2, func(a *app) { o.strikeAtHandover("node drain -detach " + o.machine(a).Name) }},
		{1, func(a *app) { o.strikeAtHandover("task scale -detach " + a.job + " 2") }},
		{1, func(a *app) { o.strikeAtHandover(update(a) + " -detach") }},
		{3, func(*app) { o.try("operator backup restore %s", o.snapshotFile()) }},
		{6, func(a *app) { o.follow(o.cube("status " + a.job).suggestions()) }},
	}...)
}

// moveStickyDisk drains a node, and makes sure that the others can take its instances.
func (o *operator) moveStickyDisk(a *app) {
	for _, m := range o.Clients {
		o.cube("node eligibility -enable " + m.nodeID())
	}
	o.drain(a)
}

// strandStickyDisks models a limit of the promise: Cube doesn't find the sticky disks of a machine's former identity.
func (o *operator) strandStickyDisks(m *Agent) {
	for _, t := range o.find(func(t dataset) bool { return t.sticky }) {
		if t.machine == m.Name || o.hasMovedOn(t) && t.isOn(m) {
			o.update(t.datasetKey, func(t *dataset) { t.stranded = true })
		}
	}
}

// forgetStickyDisk models a limit of the promise: new servers look for a sticky disk where the snapshot has it. They
// don't know a disk that has begun since.
func (o *operator) forgetStickyDisk(t dataset) {
	then := o.saved.rows[t.datasetKey]
	o.excuse(func(now dataset) bool {
		return now.datasetKey == t.datasetKey && (then == nil || !continues(now.rows, then))
	})
	m := o.named(t.machine)
	if t.place != o.saved.places[t.datasetKey] || m.nodeID() != o.saved.nodes[m] || o.hasMovedOn(t) {
		o.update(t.datasetKey, func(t *dataset) { t.stranded = true })
	}
}

// hasMovedOn reports whether a disk has gone to another machine since its last write.
func (o *operator) hasMovedOn(t dataset) bool {
	synctest.Wait() // Nothing moves while the disks are read.
	return !t.isOn(o.named(t.machine)) && slices.ContainsFunc(o.Clients, t.isOn)
}

func (t dataset) isOn(m *Agent) bool {
	return slices.ContainsFunc(rowsBelow(m.cfg.DataDir), func(r []string) bool { return continues(r, t.rows) })
}

// strikeAtHandover runs a line, and cuts off the first machine that gets a disk, before it can tell the servers.
func (o *operator) strikeAtHandover(line string) {
	disks := func(m *Agent) []string {
		dirs, _ := filepath.Glob(filepath.Join(m.cfg.DataDir, "client", "alloc", "*", "data")) // The pattern is valid.
		return dirs
	}
	var before []string
	for _, m := range o.Clients {
		before = append(before, disks(m)...)
	}
	o.insist(line)
	for start := time.Now(); time.Since(start) < stopTime+time.Second; {
		for _, m := range o.Clients {
			isNew := func(dir string) bool { return !slices.Contains(before, dir) }
			if o.faults[m] == "" && slices.ContainsFunc(disks(m), isNew) {
				o.strike(m, cutOff)
				return
			}
		}
		time.Sleep(5 * time.Millisecond)
		synctest.Wait() // Nothing moves while the disks are read.
	}
}

func TestStickyDiskArrivesAsItsNodeIsCutOff(t *testing.T) {
	withOperator(t, 1, func(o *operator) {
		db := o.apps[0]
		if o.strikeAtHandover("node drain -detach " + o.dataOf(db).machine); len(o.faults) == 0 {
			o.fail("no machine has got the disk")
		}
		o.pause(120)
		for m := range o.faults {
			o.repair(m)
		}
		o.pause(120)
		if o.observe(); !db.settled {
			o.fail("db doesn't run:\n%s", o.cube("status db").out)
		}
	}, useStickyDisks)
}

func TestLateStickyDiskSparesAVersionWithoutOne(t *testing.T) {
	withOperator(t, 1, func(o *operator) {
		o.consents = true
		db := o.apps[0]
		o.strikeAtHandover("node drain -detach " + o.dataOf(db).machine)
		o.pause(60)
		o.must(o.edit(db, func(f *taskFile) { f.destination = "" }))
		before := o.Runs("db", 1, time.Minute)[0].ID
		for m := range o.faults {
			o.repair(m)
		}
		if o.pause(60); o.Runs("db", 1, time.Minute)[0].ID != before {
			o.fail("the instance was replaced")
		}
	}, useStickyDisks)
}

func TestRestoreAsksAboutAStickyDiskOnItsWay(t *testing.T) {
	withOperator(t, 1, func(o *operator) {
		db := o.apps[0]
		o.strikeAtHandover("node drain -detach " + o.dataOf(db).machine)
		for range 2 { // The second time, the new node is down.
			o.refuses("operator backup restore "+o.snapshotFile(), "-accept-loss db")
			o.pause(60)
		}
	}, useStickyDisks)
}

func TestRestoreDoesNotReviveAStickyDiskThatWasGivenUp(t *testing.T) {
	withOperator(t, 1, func(o *operator) {
		db := o.apps[0]
		first := o.named(o.dataOf(db).machine)
		second := o.named(machineAfter(first.Name))
		o.must("node eligibility -disable " + machineAfter(second.Name))
		o.saveCluster()
		o.must("node drain -force " + first.Name)
		o.must("node eligibility -enable " + first.Name)
		o.strike(second, poweredOff)
		o.pause(180)
		o.must("task restart -instance 0 -accept-loss db db/db")
		o.repair(second)
		o.pause(15)
		o.observe()
		o.strike(first, poweredOff)
		o.must("operator backup restore " + o.snapshotFile())
		o.pause(600)
		o.repair(first)
		o.bringBack(db)
	}, useStickyDisks)
}

func TestRestoreDoesNotReviveAStickyDiskThatNeverRan(t *testing.T) {
	withOperator(t, 1, func(o *operator) {
		o.consents = true
		db := o.apps[0]
		first := o.named(o.dataOf(db).machine)
		second := o.named(machineAfter(first.Name))
		o.must("node eligibility -disable " + machineAfter(second.Name))
		o.saveCluster()
		o.strikeAtHandover("node drain -detach " + first.Name)
		o.pause(30)
		o.must("operator backup restore " + o.snapshotFile())
		o.bringBack(db)
		o.pause(30)
		o.observe()
		o.strike(first, poweredOff)
		o.must("operator backup restore " + o.snapshotFile())
		o.pause(60)
		o.must("stop -detach db")
		o.must(o.unchanged(db) + " -detach")
		o.repair(second)
		o.pause(30)
		o.repair(first)
		o.bringBack(db)
	}, useStickyDisks)
}

func TestStopGivesNoAdviceOnHowToStart(t *testing.T) {
	withOperator(t, 1, func(o *operator) {
		o.consents = true
		db := o.apps[0]
		m := o.named(o.dataOf(db).machine)
		o.must("stop db")
		o.strike(m, poweredOff)
		o.pause(60)
		o.must(o.unchanged(db) + " -detach")
		o.pause(180)
		o.shows("status db", "failed to fetch data")
		if s := o.cube("stop db"); s.code != 0 || len(s.suggestions()) > 0 {
			o.fail("want a stop without advice:\n%s%s", s.out, s.err)
		}
	}, useStickyDisks)
}
