package cubetest

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"cube/api"
	"cube/client/driver"
	"cube/internal/lib/signal"
	"cube/internal/test/memnet"
)

func TestSecondInstanceWaitsForTheReleaseStep(t *testing.T) {
	withDeployer(t, 1, func(o *deployer) {
		o.deploy(wholeApp{form: byHand, code: 1, webs: 1, uploads: "single-writer", release: true})
		o.deploy(wholeApp{form: byHand, code: 2, webs: 2, uploads: "multi-writer", release: true})
	})
}

func TestRunWaitsForTheStepThatFreesAVolume(t *testing.T) {
	withDeployer(t, 1, func(o *deployer) {
		o.deploy(wholeApp{form: byHand, code: 1, webs: 1, workers: 1, uploads: "single-writer"})
		o.deploy(wholeApp{form: byHand, code: 1, webs: 2, workers: 1, uploads: "multi-writer", workerUploads: true,
			release: true})
	})
}

func TestDowntimeOfATaskThatOutlastedAFailedRun(t *testing.T) {
	withDeployer(t, 1, func(o *deployer) {
		o.deploy(wholeApp{form: byHand, code: 1, webs: 1, release: true, cache: true})
		failing := wholeApp{form: byHand, code: 2, webs: 1, release: true, migrationFails: true, staysFailed: true}
		if s := o.cube("run " + o.put(failing.file())); s.code != 2 {
			t.Fatalf("the run with a failing migration: %+v", s)
		}
		fixed := wholeApp{form: byHand, code: 3, webs: 1, release: true}
		if s := o.cube("run " + o.put(fixed.file())); !strings.Contains(s.err, "requests that still need cache fail") {
			t.Errorf("the run that removes cache: %+v", s)
		}
	})
}

func TestNamesResolveWhileAProjectBecomesATaskFile(t *testing.T) {
	withDeployer(t, 1, func(o *deployer) {
		o.deploy(wholeApp{form: composeOnOneNode, code: 1, webs: 2, cache: true})
		o.deploy(wholeApp{form: byHand, code: 1, webs: 2, cache: true, release: true})
	})
}

// deployer is an operator who ships a wholeApp.
type deployer struct {
	*operator
	containers *appContainers
	app        wholeApp // what the latest run has asked for
	complete   bool     // that run has succeeded
	// losesMachines lets a machine lose power during a run, or after one has failed.
	losesMachines bool
	// resolvedAt is when a request last found the names that it could expect. Only the visitors use it.
	resolvedAt time.Time

	seen    sync.Mutex // guards the fields below
	failure error      // of the first request that has failed since the latest command
	// mounted has the volumes that containers have got, and announced those that runs have named. The name of a volume
	// that is announced for each instance is there with a dot, too.
	mounted, announced map[string]bool
	// kept has the tasks' counts while a run's release step may be running. It is nil at other times.
	kept map[string]int
	// failedVersions has the versions whose deployment has failed while another one served, and known the allocations
	// that have started.
	failedVersions map[uint64]bool
	known          map[api.ID]bool
	machineIsOff   bool
}

func withDeployer(t *testing.T, seed uint64, work func(*deployer)) {
	memnet.Bubble(t, func(t *testing.T) {
		o := &deployer{mounted: map[string]bool{}, announced: map[string]bool{}, failedVersions: map[uint64]bool{},
			known: map[api.ID]bool{}}
		o.operator = &operator{Cluster: newCluster(t), dataModel: &dataModel{}, dir: t.TempDir(),
			r: rand.New(rand.NewPCG(seed, 6)), extraPatience: 3 * time.Minute}
		o.containers = &appContainers{check: o.noteStart}
		o.quiet = !*verbose
		defer o.report()
		o.addServer("s1", "10.0.0.1", 1)
		for i := range 3 {
			o.addMachine(fmt.Sprint("n", i+1), fmt.Sprint("10.0.1.", i+1))
			m := o.Clients[i]
			m.cfg.Client.Drivers = func(owner driver.Owner) ([]driver.Driver, error) {
				return []driver.Driver{appDriver{m.Engine.Driver(owner), o.containers, m.Name}}, nil
			}
		}
		o.Cluster.start()
		o.containers.table = o.makeEdge(o.Clients[0]).Table
		o.NodesReady(3, time.Minute)
		ctx, cancel := context.WithCancel(t.Context())
		var visitors sync.WaitGroup
		defer visitors.Wait()
		defer cancel()
		visitors.Go(func() {
			for signal.Pause(ctx, 200*time.Millisecond) {
				o.visit(ctx)
			}
		})
		work(o)
	})
}

func (o *deployer) noteStart(s started) {
	o.tell("    %s starts %s/%s[%d] version %d", s.machine, s.Job, s.Task, s.Slot, s.Version)
	o.seen.Lock()
	defer o.seen.Unlock()
	o.checkNoRevival(s)
	for _, v := range s.Volumes {
		if v.Source != "" {
			o.mounted[v.Source] = true
		}
	}
}

func (o *deployer) visit(ctx context.Context) {
	err := o.containers.visit(ctx)
	if ctx.Err() != nil {
		return
	}
	const settled = 4 * time.Second
	o.seen.Lock()
	defer o.seen.Unlock()
	if call, ok := errors.AsType[*callError](err); ok && call.err == errUnknownName && !o.machineIsOff {
		// On the job's own networks, a task has no name outside of them. It also loses its name when it is told to
		// stop, a little before it does.
		named := func(s started) bool { return len(s.JobNetworks.Joined) == 0 && time.Since(s.at) > settled }
		if !slices.ContainsFunc(o.containers.instancesOf(call.task), named) {
			o.resolvedAt = time.Now()
		} else if time.Since(o.resolvedAt) > settled {
			o.fail("%v, although it is running", err)
		}
	} else {
		o.resolvedAt = time.Now()
	}
	if o.failure == nil && err != nil {
		o.failure = err
		o.tell("    a request fails: %v", err)
	}
	if o.kept != nil && len(o.containers.running(started.isReleaseStep)) > 0 {
		o.checkCounts(o.kept, "during the release step")
	}
}

// checkCounts compares the running instances with the counts. A step that writes to the uploads may have stopped some.
func (o *deployer) checkCounts(counts map[string]int, moment string) {
	for task, want := range counts {
		got := len(o.containers.instancesOf(task))
		if got > want || (got < want && !o.app.releaseUploads) {
			o.fail("%s has %d instances %s, want %d", task, got, moment, want)
		}
	}
}

var (
	downtimeNotice = regexp.MustCompile(`(?m)^Expect downtime: .*`)
	volumeNotice   = regexp.MustCompile(`Cube will create an empty volume (\S+) for (each)?`)
	firstStep      = regexp.MustCompile(`first run 'cube ([^']*)'`)
)

// deploy plans and runs the next state of the app, and checks what it does.
func (o *deployer) deploy(next wholeApp) {
	if o.failed() {
		return
	}
	o.tell("the app is now %+v", next)
	path := o.put(next.file())
	plan := o.cube("task plan " + path)
	for range 2 { // Both web and the worker may be in the way.
		if advice := firstStep.FindStringSubmatch(plan.err); advice != nil {
			o.tell("%s", plan.err)
			o.mustWork(advice[1])
			o.complete = false
			plan = o.cube("task plan " + path)
		}
	}
	ordinary := o.complete && isOrdinaryUpdate(o.app, next)
	counts := o.counts()
	o.watch(next, counts)
	served := o.containers.visit(o.t.Context()) == nil
	if o.losesMachines && o.r.IntN(6) == 0 {
		o.deployWhileAMachineDies(path)
		return
	}
	run := o.consenting("run " + path)
	o.pause(5)
	status := o.awaitDeployments()

	notice := downtimeNotice.FindString(run.err)
	if planned := downtimeNotice.FindString(plan.out); planned != notice {
		o.fail("the plan says %q, but the run says %q", planned, notice)
	}
	if ordinary && notice != "" {
		o.fail("an ordinary rolling update says %q", notice)
	}
	o.checkEffects(run, served && notice == "")
	o.complete = run.code == 0
	switch {
	case o.complete:
		o.checkResult()
	case run.code == 2 && next.fails():
		o.liveWithFailure(status, counts, served)
	default:
		o.fail("the run ends with code %d:\n%s%s%s", run.code, run.out, run.err, o.cube("status shop").out)
	}
}

// put writes a file of the app, and returns its path.
func (o *deployer) put(name, text string) string {
	path := filepath.Join(o.dir, "shop", name)
	o.Servers[0].check(os.MkdirAll(filepath.Dir(path), 0o700))
	o.Servers[0].check(os.WriteFile(path, []byte(text), 0o600))
	return path
}

// isOrdinaryUpdate reports whether a run only changes the app's own code and counts, and can always keep an instance.
func isOrdinaryUpdate(a, b wholeApp) bool {
	sameBase := a.form == b.form && a.dbEdit == b.dbEdit && a.cache == b.cache && a.uploads == b.uploads
	sameBase = sameBase && !a.localPort && !b.localPort && (b.secondHost || !a.secondHost)
	overlaps := a.uploads == "" || min(a.webs, b.webs) > 1
	return sameBase && overlaps && !b.releaseUploads
}

func (o *deployer) counts() map[string]int {
	counts := map[string]int{}
	for _, task := range []string{"web", "worker"} {
		counts[task] = len(o.containers.instancesOf(task))
	}
	return counts
}

// watch begins to judge a run.
func (o *deployer) watch(next wholeApp, counts map[string]int) {
	o.seen.Lock()
	defer o.seen.Unlock()
	o.failure = nil
	if next.code != o.app.code && next.hasRelease() { // Otherwise, the worker has nothing to wait for.
		o.kept = counts
	}
	o.app = next
}

// consenting runs a line, and accepts the loss of the uploads if the new version drops them.
func (o *deployer) consenting(line string) screen {
	o.tell("cube %s", line)
	s := o.cube(line)
	if asked := s.wantsConsent(); asked != nil {
		o.tell("    %.200s", s.err)
		s = o.cube(line + " -accept-loss " + asked[0][2])
	}
	o.tell("    exit code %d %s", s.code, downtimeNotice.FindString(s.err))
	return s
}

func (o *deployer) mustWork(line string) {
	o.tell("cube %s", line)
	s := o.cube(line)
	if s.code != 0 {
		o.fail("that ends with code %d:\n%s%s", s.code, s.out, s.err)
	}
}

// checkEffects compares the volumes and the failed requests with what a command has said.
func (o *deployer) checkEffects(said screen, mustServe bool) {
	o.seen.Lock()
	defer o.seen.Unlock()
	o.kept = nil
	for _, m := range volumeNotice.FindAllStringSubmatch(said.out, -1) {
		o.announced[m[1]] = true
		o.announced[m[1]+"."] = m[2] != ""
	}
	for volume := range o.mounted {
		if !o.announced[strings.TrimRight(volume, "0123456789")] {
			o.fail("a container got the volume %s, which no run has announced", volume)
		}
	}
	if mustServe && o.failure != nil {
		o.fail("no downtime was announced, but a request has failed: %v", o.failure)
	}
}

func (o *deployer) checkResult() {
	if err := o.containers.visit(o.t.Context()); err != nil {
		o.fail("the run has succeeded, but a request fails: %v", err)
	}
	if got := o.counts(); got["web"] != o.app.webs || got["worker"] != o.app.workers {
		o.fail("the run has succeeded, but the counts are %v", got)
	}
	machines := map[string]bool{}
	for _, s := range o.containers.instancesOf("web") {
		machines[s.machine] = true
	}
	want := min(o.app.webs, 2)
	if o.app.uploads != "" || o.app.form == composeOnOneNode {
		want = 1
	}
	if len(machines) < want || (want == 1 && len(machines) > 1) {
		o.fail("web runs on %d machines", len(machines))
	}
}

// liveWithFailedRelease does what a team may do before it has a fix. counts are those from before the run.
func (o *deployer) liveWithFailedRelease(counts map[string]int) {
	o.pause(20)
	web := o.containers.instancesOf("web")
	if len(web) != counts["web"] {
		o.fail("web has %d instances after the failed release step, want %d", len(web), counts["web"])
	}
	if len(web) == 0 {
		return
	}
	switch o.r.IntN(4) {
	case 0:
		o.tell("cube alloc stop")
		o.cube("alloc stop -detach " + web[len(web)-1].ID)
	case 1:
		// The old version can't have a second instance if it has a single writer, so that one would have to wait.
		count := 1 + o.r.IntN(3)
		o.tell("cube task scale shop/web %d", count)
		s := o.cube(fmt.Sprint("task scale -detach shop/web ", count))
		o.pause(30)
		hasUploads := slices.ContainsFunc(web[0].Volumes, func(v driver.Volume) bool { return v.Source != "" })
		if s.code == 0 && (!hasUploads || count <= len(web)) {
			counts["web"] = count
		} else {
			counts["web"] = len(o.containers.instancesOf("web"))
		}
	case 2:
		o.revert()
		return
	}
	o.pause(30)
	if got := len(o.containers.instancesOf("web")); got != counts["web"] {
		o.fail("web has %d instances, want %d:\n%s", got, counts["web"], o.cube("status shop").out)
	}
	o.checkEffects(screen{}, false)
}

func (o *deployer) revert() {
	o.watch(o.app, nil)
	served := o.containers.visit(o.t.Context()) == nil
	said := o.consenting("task revert shop")
	if said.code != 0 {
		o.fail("the revert ends with code %d:\n%s%s", said.code, said.out, said.err)
	}
	o.pause(5)
	o.checkEffects(said, served && !downtimeNotice.MatchString(said.err))
	if err := o.containers.visit(o.t.Context()); err != nil {
		o.fail("after the revert, a request fails: %v", err)
	}
}
