package cubetest

import (
	"io"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"cube/api"
	"cube/api/attach"
)

// This file has the steps of a history that check the way back from a disaster, from its beginning to its end.

var machineAdvice = regexp.MustCompile(`^(node (recover|remove)|volume (restore|release)) `)

// isOrdinary reports whether an app runs on volumes of Cube's own, and nothing is wrong or left over.
func (o *operator) isOrdinary(a *app) bool {
	givenUp := o.find(func(t dataset) bool { return t.app == a.name && (t.givenUp() || a.hasDropped(t)) })
	simple := a.count == 1 && a.destination == "/data" && !a.array && len(o.hosts) == 0
	return a.settled && simple && len(givenUp) == 0 && o.allIsWell(false) && len(o.cube("status").suggestions()) == 0
}

// paste runs suggested commands in their order, as long as wanted says so. They must not be refused.
func (o *operator) paste(lines []string, wanted func() bool) (last screen) {
	o.pasting, o.consents = true, true
	defer func() { o.pasting = false }()
	for _, line := range lines {
		if !wanted() {
			break
		}
		last = o.insist(line)
		if last.refused() {
			o.fail("a suggested command doesn't work: cube %s\n%s", line, last.err)
		}
		o.pause(30)
		o.observe()
	}
	return last
}

var forecastSection = regexp.MustCompile(`(?s)If a machine dies\n.*?\n\n`)

// loseMachineForGood kills the machine of an app. Cube's advice must bring the app back without it.
func (o *operator) loseMachineForGood(a *app) {
	if !o.isOrdinary(a) {
		return
	}
	for _, m := range o.Clients {
		o.cube("node drain -cancel " + m.nodeID())
		o.cube("node eligibility -enable " + m.nodeID())
	}
	m, checkOneMoment := o.machineOf(a.name), o.expectOneMoment(a)
	o.strike(m, pick(o.r, poweredOff, diskLost))
	o.pause(60)
	o.observe()
	for _, line := range []string{"status", "status " + a.job, "task explain " + a.job, "volume status " + a.volume,
		"node status " + m.Name, "cluster status"} {
		s := o.cube(line)
		s.out = forecastSection.ReplaceAllString(s.out, "") // It is about the living machines.
		for _, advice := range s.suggestions() {
			isForWipe := slices.ContainsFunc(o.wiped, func(v string) bool {
				return v != a.volume && strings.Contains(advice, v)
			})
			if machineAdvice.MatchString(advice) && advice != "node recover "+m.Name && !isForWipe {
				o.fail("'cube %s' has other advice for a dead machine: cube %s", line, advice)
			}
		}
	}
	isDown := func() bool { return !a.settled }
	recovery := o.paste(o.cube("status").suggestions(), isDown)
	for round := 0; recovery.code != 0 && round < 3; round++ { // A volume needs a decision.
		recovery = o.paste(recovery.suggestions(), isDown)
	}
	if !a.settled {
		o.fail("the advice for a dead machine doesn't bring back %s:\n%s%s%s", a.name, recovery.out, recovery.err,
			o.cube("status "+a.job).out)
	}
	if a.paired && a.backup && a.inner == "volume" && !strings.Contains(recovery.out+recovery.err, "same moment") {
		checkOneMoment()
	}
}

// expectOneMoment is called before a fault. If both volumes of the app were restored, check fails if one of them lacks
// a row that is no later than the other's last. Their last rows may differ, because one may not have been mounted.
func (o *operator) expectOneMoment(a *app) (check func()) {
	ofApp := func(t dataset) bool { return t.app == a.name }
	fault, before := time.Now(), o.find(ofApp)
	return func() {
		var ends []time.Time
		for _, t := range o.find(ofApp) {
			if i := slices.IndexFunc(t.rows, func(row string) bool { return timeOf(row).After(fault) }); i > 0 {
				ends = append(ends, timeOf(t.rows[i-1]))
			}
		}
		if len(ends) != 2 || len(before) != 2 {
			return
		}
		for i, t := range before {
			isMissing := func(row string) bool { return timeOf(row).After(ends[i]) && !timeOf(row).After(ends[1-i]) }
			if slices.ContainsFunc(t.rows, isMissing) {
				o.fail("the volumes of %s are from %s and %s", a.name, ends[0].Format("04:05"), ends[1].Format("04:05"))
			}
		}
	}
}

// snapshotDisk copies a machine's volumes. goBack cuts its power, and puts the copies in their place.
func (o *operator) snapshotDisk(m *Agent) (goBack func()) {
	volumes, snapshot := m.DataDir()+"/client/volumes", filepath.Join(o.t.TempDir(), "volumes")
	o.programs.mu.Lock()
	defer o.programs.mu.Unlock()
	m.check(os.CopyFS(snapshot, os.DirFS(volumes)))
	then := o.find(func(t dataset) bool { return t.machine == m.Name && !t.scratch && !t.isHostPath() })
	return func() {
		o.strike(m, poweredOff)
		o.tell("FAULT: the volumes of %s go back to a snapshot", m.Name)
		o.programs.mu.Lock()
		defer o.programs.mu.Unlock()
		o.destroy(rowsBelow(volumes))
		m.check(os.RemoveAll(volumes))
		m.check(os.Rename(snapshot, volumes))
		for _, t := range then {
			o.update(t.datasetKey, func(now *dataset) { now.rows = slices.Clone(t.rows) })
		}
	}
}

// rollBackDisk starts an app's machine from a snapshot of its volumes. Cube must say so, stop the app, and keep
// the newer backup.
func (o *operator) rollBackDisk(a *app) {
	if !o.isOrdinary(a) || !a.backup {
		return
	}
	m := o.machineOf(a.name)
	goBack := o.snapshotDisk(m)
	o.pause(10)
	if o.enter("volume backup now "+a.volume).code != 0 {
		return
	}
	goBack()
	newest := o.backupsOf(a.volume)[1]
	o.repair(m)
	o.pause(150)
	o.observe()
	if o.writesOn(a, m) || !o.seemsRolledBack() || o.backupsOf(a.volume)[1] != newest {
		o.fail("want %s to stop, a problem, and no backup after %s:\n%s", a.name, newest, o.cube("status").out)
	}
	o.refuses("volume move -to "+machineAfter(m.Name)+" "+a.volume, "")
	o.decideRollbacks()
	if !a.settled {
		o.fail("%s doesn't start after the decision:\n%s", a.name, o.cube("status").out)
	}
}

func (o *operator) writesOn(a *app, m *Agent) bool {
	writes := func(p *program) bool { return p.dataset.app == a.name && p.place.machine == m.Name }
	return len(o.programs.find(writes)) > 0
}

const rolledBack = "Volume has older data than its backup"

func (o *operator) seemsRolledBack() bool { return strings.Contains(o.cube("status").out, rolledBack) }

// decideRollbacks takes one of the two ways that Cube names for each volume that has gone back in time.
func (o *operator) decideRollbacks() {
	for round := 0; o.seemsRolledBack() && !o.failed(); round++ {
		_, problem, _ := strings.Cut(o.cube("status").out, rolledBack)
		ways := screen{out: problem}.suggestions()
		if round == 8 || len(ways) < 2 {
			o.fail("a rollback can't be decided:\n%s", problem)
			return
		}
		o.paste([]string{pick(o.r, ways[:2]...)}, func() bool { return true })
	}
}

// undoRelease restores the data from before a release step. Cube must say so before it asks for consent. Both ways on
// must work, and until then nothing waits for the step.
func (o *operator) undoRelease(a *app) {
	if !o.isOrdinary(a) || !a.backup || o.enter("volume backup now "+a.volume).code != 0 {
		return
	}
	backup := o.backupsOf(a.volume)[1]
	o.pause(1)
	o.consents = true
	o.must(o.edit(a, func(f *taskFile) { f.edit = "after-" + backup }))
	a.edit = "after-" + backup
	restore := "volume restore " + a.volume + " " + backup
	refusal := o.enter(restore)
	revert := slices.DeleteFunc(refusal.suggestions(), func(line string) bool {
		return !strings.HasPrefix(line, "task revert")
	})
	if !strings.Contains(refusal.err, "'cube task exec -release "+o.qualified(a.job)+"/"+a.task+"'") || len(revert) != 1 {
		o.fail("the restore doesn't name the release step: %s", refusal.err)
		return
	}
	o.must(restore)
	if !a.settled {
		o.fail("%s doesn't start after the restore:\n%s", a.name, o.cube("status "+a.job).out)
	}
	o.shows(o.unchanged(a), "No changes")
	if o.r.IntN(2) == 0 {
		o.paste(revert, func() bool { return true })
	} else {
		o.pause(70)
		unmigrated := o.backupsOf(a.volume)[1]
		o.releaseAgain(a)
		o.pause(5)
		o.refuses("volume restore "+a.volume+" "+unmigrated, "before the release step")
	}
}

// releaseAgain does what 'cube task exec -release' does. That command needs signals, which virtual time doesn't have.
func (o *operator) releaseAgain(a *app) {
	o.tell("run the release step of %s again", a.job)
	console := oneOffs{o.Cluster, o.qualified(a.job)}.open(api.ConsoleRequest{Task: a.task, Release: true})
	conn, err := o.Up().Exec(o.t.Context(), console.ID, api.ExecRequest{Fresh: true, AsArgs: true})
	o.Servers[0].check(err)
	code, err := (&attach.Client{Stdout: io.Discard, Stderr: io.Discard}).Run(o.t.Context(), conn)
	if code != 0 || err != nil {
		o.fail("the release step doesn't run again: exit code %d, %v", code, err)
	}
}
