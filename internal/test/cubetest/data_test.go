package cubetest

import (
	"context"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"cube/api"
	"cube/internal/test/memnet"
)

var verbose = flag.Bool("screens", false, "show all screens and the agents' logs if TestCarelessOperator fails")

const operatorSteps = 25 // The story of a longer history is hard to read.

func withOperator(t *testing.T, seed uint64, work func(*operator), options ...func(*operator)) {
	memnet.Bubble(t, func(t *testing.T) {
		m := &dataModel{datasets: map[datasetKey]*dataset{}, stored: map[string]place{}, excuses: map[string]int{}}
		o := &operator{Cluster: newCluster(t), dataModel: m, programs: &programs{dataModel: m}, dir: t.TempDir(),
			r: rand.New(rand.NewPCG(seed, 3)), faults: map[*Agent]fault{}, machines: map[string]*Agent{}}
		o.quiet = !*verbose
		o.setting = settingFor(seed)
		defer o.report()
		ctx, cancel := context.WithCancel(t.Context())
		var writing sync.WaitGroup
		defer writing.Wait()
		defer cancel()
		writing.Go(func() { o.programs.run(ctx) })
		for _, set := range options {
			set(o)
		}
		o.tell("%+v %+v", o.setting, o.variety)
		o.setUp()
		work(o)
	})
}

func (o *operator) report() {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.violation != "" || o.t.Failed() {
		story := strings.ReplaceAll(strings.Join(o.story, "\n"), o.dir+"/", "")
		o.t.Errorf("the story (for more, add -screens):\n%s\nVIOLATION: %s", story, o.violation)
	}
}

func (o *operator) setUp() {
	servers := max(o.minServers, pick(o.r, 1, 1, 1, 1, 3)) // Three take twice as long.
	for i := 1; i <= servers; i++ {
		o.addServer(fmt.Sprint("s", i), fmt.Sprint("10.0.0.", i), servers)
	}
	for i := 1; i <= 3; i++ {
		o.addMachine(fmt.Sprint("n", i), fmt.Sprint("10.0.1.", i))
	}
	o.start()
	o.reconnect()
	o.Servers[0].check(os.WriteFile(filepath.Join(o.dir, "key"), []byte(o.cube("operator recovery-key").out), 0o600))
	o.apps = []*app{{name: "db", paths: "/data"}}
	if o.r.IntN(3) == 0 {
		o.apps = append(o.apps, &app{name: "blog", paths: "/data"})
	}
	for _, a := range o.apps {
		a.taskFile = taskFile{job: a.name, task: a.name, label: "data", source: a.name + "-data", destination: "/data",
			backup: o.r.IntN(4) > 0 || o.postgres, continuous: o.postgres, count: 1, edit: "v"}
		a.variety = o.variety
		a.paths += when(o.nested, " "+innerPath)
		if o.onHost {
			a.destination, a.inner = "", "host"
			a.volume = a.source
		}
		if o.paired {
			a.inner = "volume"
		}
		o.tell("%s.hcl says %+v", a.name, a.taskFile)
		o.changeSecret(a)
		if s := o.enter(o.unchanged(a)); s.code != 0 {
			o.t.Fatal(s.out, s.err)
		}
	}
	if o.array {
		o.consents = true
		o.insist(o.edit(o.apps[0], func(f *taskFile) { f.count = 2 }))
	}
	o.pause(35)
	o.observe()
	o.saveCluster()
}

// swarm leaves out some actions, so that the others meet more often (Groce et al., "Swarm Testing"). It repeats each
// of those by its weight.
func (o *operator) swarm(actions []action) (deck []action) {
	for _, a := range actions {
		if a.weight > 5 || o.r.IntN(2) == 0 {
			deck = append(deck, slices.Repeat([]action{a}, a.weight)...)
		}
	}
	return deck
}

func (o *operator) history() {
	deck := o.swarm(append(o.commands(), o.accidents()...))
	for range operatorSteps {
		o.consents = o.r.IntN(3) > 0
		o.step(pick(o.r, deck...).do, pick(o.r, o.apps...))
	}
	o.endHistory()
}

// endHistory checks the alarms, repairs the machines, and brings back every app.
func (o *operator) endHistory() {
	o.checkAnnounced(o.idleJobs)
	for _, m := range o.Clients {
		if o.faults[m] != "" {
			o.step(func(*app) { o.repair(m) }, nil)
		}
	}
	for _, a := range o.apps {
		o.step(o.bringBack, a)
		o.step(func(*app) { o.decideRollbacks() }, nil)
		o.step(o.checkBackups, a)
		o.resumeTimedOutUpdate(a)
	}
	o.checkClosed(o.hasSpareCopy, o.isOnLostNode, o.wasWiped, o.getsNoWrites, isStrandedPreview, wasFailedByHand)
}

// resumeTimedOutUpdate follows the advice for an update that ran out of time while its machine was off. The update
// stays failed until somebody resumes it, even if its instances have started since.
func (o *operator) resumeTimedOutUpdate(a *app) {
	status := o.jobOf(a)
	if o.failed() || status == nil || status.Summary.Status != api.JobUpdateFailed {
		return
	}
	timedOut := func(open alarm) bool {
		return open.kind == api.KindUpdateFailed && open.name == status.Job.Name && !wasFailedByHand(open)
	}
	if slices.ContainsFunc(o.pager.alarms(), timedOut) {
		o.insist("deployment resume " + status.Job.Name)
	}
}

// wasFailedByHand reports whether an alarm is about an update that the operator has stopped. Its app may run anyway.
func wasFailedByHand(a alarm) bool {
	return a.kind == api.KindUpdateFailed && strings.Contains(a.text, "marked as failed")
}

// getsNoWrites reports whether an alarm is about the backup of a volume beside which its program writes. The message
// may give an earlier reason, because a new one is no news while the backups keep failing.
func (o *operator) getsNoWrites(a alarm) bool {
	writers := o.programs.find(func(p *program) bool { return p.place.name == a.name })
	isEmpty := a.kind == api.KindBackupFailed && slices.ContainsFunc(o.Clients, func(m *Agent) bool {
		files, err := os.ReadDir(m.DataDir() + "/client/volumes/" + a.name)
		return err == nil && len(files) == 0
	})
	isAboutBackup := a.kind == api.KindBackupBehind || (a.kind == api.KindBackupFailed && o.postgres)
	isElsewhere := isAboutBackup && slices.ContainsFunc(o.apps, func(db *app) bool {
		return db.volume == a.name && db.destination != "/data"
	})
	return len(writers) == 0 && (isEmpty || isElsewhere || strings.Contains(a.text, "failed: the volume is empty") ||
		strings.Contains(a.text, notAllOfData))
}

// notAllOfData is what Cube says about a database whose volume is mounted in the wrong place.
const notAllOfData = `the volume doesn't hold all of "/data"`

// isStrandedPreview reports whether an alarm is about a preview that waits for its node. Nobody brings those back.
func isStrandedPreview(a alarm) bool {
	waits := a.kind == api.KindDataDrained || a.kind == api.KindDataUnreachable
	return waits && strings.Contains(a.name, "_review--")
}

// idleJobs returns the services that should run, but have no program.
func (o *operator) idleJobs() (jobs []string) {
	for _, a := range o.apps {
		status := o.jobOf(a)
		if a.array || status == nil || status.Job.Stopped || status.Job.Tasks[0].Count == 0 {
			continue
		}
		if len(o.programs.find(func(p *program) bool { return p.dataset.app == a.name })) == 0 {
			jobs = append(jobs, status.Job.Name)
		}
	}
	return jobs
}

// wasWiped reports whether an alarm is about a volume that a fault has emptied. It stays while nothing uses the
// volume, and for a day if a program has started without the data.
func (o *operator) wasWiped(a alarm) bool {
	unused := len(o.programs.find(func(p *program) bool { return p.place.name == a.name })) == 0
	stays := a.kind == api.KindStartedEmpty || (a.kind == api.KindVolumeEmptied && unused)
	return stays && slices.Contains(o.wiped, a.name)
}

// hasSpareCopy reports whether an alarm is about a copy of a volume that is still on a disk, and that nothing uses.
func (o *operator) hasSpareCopy(a alarm) bool {
	return a.kind == api.KindSpareCopy && slices.ContainsFunc(o.Clients, func(m *Agent) bool {
		writers := o.programs.find(func(p *program) bool { return p.place.name == a.name && p.place.machine == m.Name })
		exists := func(dir string) bool { // An empty copy needs a decision too.
			_, err := os.Stat(m.DataDir() + dir)
			return err == nil
		}
		return len(writers) == 0 && (exists("/client/volumes/"+a.name) || exists("-srv"))
	})
}

// isOnLostNode reports whether an alarm is about a spare copy on a node that is down. The model may know that its disk
// is gone, but Cube can't.
func (o *operator) isOnLostNode(a alarm) bool {
	for lost := range o.lostNodes() {
		if name := strings.Fields(lost)[1]; a.id == "spare/"+name+"/"+a.name {
			return true
		}
	}
	return false
}

// step gives each action its own random numbers, so that a difference in one doesn't change the rest of the history.
func (o *operator) step(do func(*app), a *app) {
	if o.failed() {
		return
	}
	outer := o.r
	o.r = rand.New(rand.NewPCG(outer.Uint64(), 4))
	do(a)
	o.r = outer
	o.pause(pick(o.r, 0, 1, 5, 10, 10, 40))
	o.observe()
}

func (o *operator) pause(seconds int) { time.Sleep(time.Duration(seconds) * time.Second) }

// observe finds out what the last step has done.
func (o *operator) observe() {
	for _, a := range o.apps {
		a.settled = false
		if status := o.jobOf(a); status != nil {
			o.readFile(a, status.Job)
			a.settled = o.hasSettled(a, status)
		}
		if a.settled {
			o.programs.settle(a.name)
			o.settle(a.name, a.count)
		}
	}
	o.accepted = nil
	synctest.Wait() // Nothing moves while the disks are read.
	o.checkStored(rowsBelow(o.disks()))
}

// jobOf returns the job that runs an app, or else its stopped job, or nil.
func (o *operator) jobOf(a *app) (found *api.JobStatus) {
	jobs, _, _ := o.Up().ListJobs(o.t.Context(), api.Query{Prefix: o.qualified(a.name)}) // There may be no leader.
	for _, j := range jobs {
		status, _, err := o.Up().Job(o.t.Context(), j.Name, api.Query{})
		if err == nil && !j.OneOff && ((j.Name == o.qualified(a.job) && found == nil) || !status.Job.Stopped) {
			found = status
		}
	}
	return found
}

// readFile calls app.read, and checks that no backups have ended.
func (o *operator) readFile(a *app, j *api.Job) {
	before := *a
	a.read(j)
	data := o.find(func(t dataset) bool { return t.name == before.volume && !t.givenUp() })
	named := slices.ContainsFunc(o.accepted, func(c *consent) bool {
		return !c.revoked && c.volume == before.volume && c.kind == "backups"
	})
	backupsEnded := before.backup && !a.backup && len(data) > 0
	if !backupsEnded {
		return
	}
	switch {
	case named:
		o.count("consent: backups")
	case o.entered.Sub(timeOf(data[0].rows[0])) < 2*writeInterval:
		o.count("just started")
	default:
		o.fail("backups ended without consent: %s", before.volume)
	}
}

func (o *operator) hasSettled(a *app, status *api.JobStatus) bool {
	moves, _, err := o.Up().ListVolumeMoves(o.t.Context(), api.Query{})
	if err != nil || slices.ContainsFunc(moves, (*api.VolumeMove).Cancelable) ||
		(status.Deployment != nil && status.Deployment.Status.Active()) {
		return false
	}
	if a.array {
		writers := o.programs.find(func(p *program) bool { return p.dataset.app == a.name })
		return isComplete(a, status) && len(writers) == 0
	}
	running := map[string]bool{}
	for _, in := range status.Allocations {
		if in.Task == a.task && in.Phase == api.PhaseRunning && in.Desired == api.DesiredRun &&
			in.JobVersion == status.Job.Version {
			running[in.ID] = true
		}
	}
	writers := o.programs.find(func(p *program) bool { return p.dataset.app == a.name && p.dataset.path == "/data" })
	return len(running) == a.count && len(writers) == a.count && status.Job.Tasks[0].Count == a.count &&
		!status.Job.Stopped &&
		!slices.ContainsFunc(writers, func(p *program) bool {
			return !running[p.id] || o.faults[o.named(p.place.machine)] != ""
		})
}

func isComplete(a *app, status *api.JobStatus) bool {
	return status.Summary.Status == api.JobComplete && status.Job.Tasks[0].Count == a.count
}

// bringBack gets an app running on the repaired machines, with nothing but its file and Cube's advice.
func (o *operator) bringBack(a *app) {
	o.tell("bring back %s", a.name)
	o.reconnect()
	a.settled = a.settled && !a.array // It has to run once more.
	for round := 0; !a.settled && !o.failed(); round++ {
		if round == 12 {
			o.fail("Cube's advice doesn't bring back %s (consent: %t):\n%s%s", a.name, o.consents,
				o.cube("status "+a.job).out, o.cube("volume list").out)
		}
		for _, m := range o.Clients {
			o.cube("node drain -cancel " + m.nodeID())
			o.cube("node eligibility -enable " + m.nodeID())
		}
		intact, before := o.isIntact(a), len(o.consented)
		o.consents = !intact || a.count > 1 || o.lostRecords
		line := o.edit(a, func(f *taskFile) { f.edit = fmt.Sprint("round", round) }) + " -detach"
		if s := o.try("%s", line); !o.consents && o.excuseHiddenPath(s) {
			o.consents = true
			o.insist(line)
			o.consents = false
		}
		o.pause(20)
		o.observe()
		if !a.settled {
			status := o.cube("status " + a.job)
			if strings.Contains(status.out, "lower the count") {
				o.insist("task scale " + a.job + "/" + a.task + " 1")
				status = o.cube("status " + a.job) // Its other advice was an alternative to this one.
			}
			if o.consents && strings.Contains(status.out, "to create the volume") {
				o.insist("volume create -node " + o.workingMachine().Name + " " + a.volume)
			}
			if m := startEmpty.FindStringSubmatch(status.out); o.consents && m != nil {
				o.insist(strings.Replace(m[1], "<node>", o.workingMachine().Name, 1))
			}
			if s := o.follow(status.suggestions()); s.code != 0 { // A recovery may end with a decision.
				o.follow(s.suggestions())
			}
			o.pause(10 + 10*round)
			o.observe()
		}
		if a.array && len(o.consented) > before {
			a.settled = false // It may not have seen what the advice did.
		}
		if intact && len(o.consented) > before {
			o.count("asked about intact data: two instances, or lost records")
		}
	}
}

// isIntact reports whether all that an app has served is in volumes, and the operator hasn't given up any of it.
func (o *operator) isIntact(a *app) bool {
	synctest.Wait()
	files := rowsBelow(o.disks())
	return o.find(func(t dataset) bool {
		exists := slices.ContainsFunc(files, func(rows []string) bool { return continues(rows, t.rows) })
		return t.app == a.name && (t.givenUp() || t.scratch || t.stranded || !exists || a.hasDropped(t))
	}) == nil
}

// checkBackups checks that what an app serves now gets into a backup, if its file asks for that.
func (o *operator) checkBackups(a *app) {
	wanted := func(t dataset) bool { return a.backup && t.app == a.name && t.path == "/data" && !t.scratch }
	for _, t := range o.find(wanted) {
		for start := time.Now(); !o.isBackedUp(t); o.pause(30) {
			if time.Since(start) > 10*time.Minute {
				o.fail("backups have ended: %s\n%s", t.place, o.cube("status").out)
				return
			}
		}
	}
}

func (o *operator) isBackedUp(t dataset) bool {
	ids := o.backupsOf(t.name)
	return slices.ContainsFunc(ids[:min(len(ids), 3)], func(id string) bool {
		return continues(strings.Fields(o.cube("volume backup get "+t.name+" "+id+" "+rowsFile).out), t.rows)
	})
}
