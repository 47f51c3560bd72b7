package cubetest

import (
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"cube/api"
	"cube/client/driver"
	"cube/internal/test/memnet"
)

// releaser is an operator who ships the job shop.
type releaser struct {
	*operator
	registry *registry
	visitors *visitors
	edits    int
	newest   map[string]*build // by tag

	// The following fields are guarded by registry.mu.
	offered map[*build]bool   // the images that a command may have deployed
	copies  map[uint64]uint64 // for a version that must have the code of an earlier one: that version
}

const releaserFile = `
job "shop" {
  task "db" {
    driver = "fake"
    image  = "db:1"
    volume "data" { destination = "/data" }
    update { min_healthy_time = "3s" }
  }
  task "web" {
    driver = "fake"
    image  = "app:latest"
    count  = 2
    env    = { EDIT = "%d" }
    depends_on "db" {}
    release { args = ["migrate"] }
    sidecar "proxy" { image = "proxy:1" }
    port "http" { at = 80 }
    route "shop.test" { tls = "off" }
    update {
      auto_revert      = true
      min_healthy_time = "3s"
      healthy_deadline = "20s"
    }
  }
  task "worker" {
    driver = "fake"
    image  = "app:latest"
    update { min_healthy_time = "3s" }
  }
}
task "mailer" {
  driver = "fake"
  image  = "app:latest"
  update { min_healthy_time = "3s" }
}
task "invoices" {
  type             = "batch"
  driver           = "fake"
  image            = "app:latest"
  max_run_duration = "5s"
  config { run_for = "4s" }
  periodic { crons = ["* * * * *"] }
}`

func withReleaser(t *testing.T, seed uint64, work func(*releaser)) {
	memnet.Bubble(t, func(t *testing.T) {
		o := &releaser{newest: map[string]*build{}, offered: map[*build]bool{}, copies: map[uint64]uint64{}}
		o.operator = &operator{Cluster: newCluster(t), dataModel: &dataModel{}, dir: t.TempDir(),
			r: rand.New(rand.NewPCG(seed, 5)), faults: map[*Agent]fault{}, machines: map[string]*Agent{}}
		o.registry = &registry{check: o.checkStart, images: map[string]*build{}, cached: map[[2]string]*build{}}
		o.quiet = !*verbose
		defer o.report()
		o.addServer("s1", "10.0.0.1", 1)
		for i := range 3 {
			o.addMachine(fmt.Sprint("n", i+1), fmt.Sprint("10.0.1.", i+1))
			m := o.Clients[i]
			m.cfg.Client.Drivers = func(owner driver.Owner) ([]driver.Driver, error) {
				return []driver.Driver{registryDriver{m.Engine.Driver(owner), o.registry, m.Name}}, nil
			}
		}
		withPager(o.operator)
		o.start()
		o.reconnect()
		for _, tag := range []string{"app:latest", "db:1", "proxy:1"} {
			o.push(tag, flawless)
		}
		work(o)
	})
}

func (o *releaser) history() {
	var deck []action
	for _, a := range o.actions() {
		deck = append(deck, slices.Repeat([]action{a}, a.weight)...)
	}
	o.amongVisitors(func() {
		for range operatorSteps {
			o.step(pick(o.r, deck...).do, nil)
		}
	})
}

// amongVisitors deploys the shop and does the work while visitors arrive. Then it checks the alarms, and ships a fix.
func (o *releaser) amongVisitors(work func()) {
	if s := o.run("-pull"); s.code != 0 {
		o.t.Fatal(s.out, s.err)
	}
	o.visitors = &visitors{releaser: o, edge: o.makeEdge(o.Clients[0])}
	defer o.visitors.arrive()()
	work()
	o.checkAnnounced(o.brokenJobs)
	o.step(o.shipFix, nil)
	o.checkClosed()
}

// brokenJobs returns the services that have no container that does their work.
func (o *releaser) brokenJobs() (jobs []string) {
	serves := func(s started) bool { return s.Key.Part == "" && !s.isReleaseStep() && s.build.flaw == flawless }
	if !slices.ContainsFunc(o.registry.running("web"), serves) {
		jobs = append(jobs, "shop")
	}
	if !slices.ContainsFunc(o.registry.running("mailer"), func(s started) bool { return s.build.flaw != crashes }) {
		jobs = append(jobs, "mailer")
	}
	return jobs
}

func (o *releaser) actions() []action {
	return []action{
		{4, func(*app) { o.push(pick(o.r, "app:latest", "app:latest", "db:1", "proxy:1"), flawless) }},
		{4, func(*app) {
			o.push("app:latest", pick(o.r, flawless, flawless, crashes, badMigration, servesNothing))
			o.run(pick(o.r, "", "-detach"))
		}},
		{2, func(*app) {
			o.edits += o.r.IntN(2)
			o.run(pick(o.r, "", "-detach", "-pull"))
		}},
		{3, func(*app) {
			o.enter(fmt.Sprintf("task scale -detach shop/%s %d", pick(o.r, "web", "worker"), 1+o.r.IntN(4)))
		}},
		{2, func(*app) { o.copyVersion("task restart -detach shop", o.versions()[0]) }},
		{2, func(*app) {
			target := pick(o.r, o.versions()...)
			line := fmt.Sprintf("task revert -detach %s shop %d", pick(o.r, "", "", "-alone"), target.Version)
			o.copyVersion(line, target)
		}},
		{2, func(*app) { o.runAndUndo() }},
		{2, func(*app) {
			if len(o.faults) < 2 {
				o.strike(o.workingMachine(), pick(o.r, poweredOff, poweredOff, crashed, cutOff))
			}
		}},
		{1, func(*app) {
			o.tell("FAULT: the registry is down")
			o.registry.setDown(true)
		}},
		{2, func(*app) { o.visitors.shipAtNight() }},
		{1, func(*app) { o.crashLeader() }},
		{4, func(*app) { o.repairAll() }},
	}
}

func (o *releaser) push(tag string, f flaw) {
	o.newest[tag] = o.registry.push(tag, f)
	o.tell("push %s, which %s", o.newest[tag].name, f)
}

func (o *releaser) run(flags string) screen {
	path := filepath.Join(o.dir, "shop.hcl")
	o.Servers[0].check(os.WriteFile(path, fmt.Appendf(nil, releaserFile, o.edits), 0o600))
	o.registry.mu.Lock()
	for tag, b := range o.newest {
		o.offered[b] = o.offered[b] || tag != "db:1" || strings.Contains(flags, "-pull")
	}
	o.registry.mu.Unlock()
	return o.enter("run " + flags + " " + path)
}

// versions returns the job's versions, newest first.
func (o *releaser) versions() []*api.Job {
	versions, _, err := o.Up().JobVersions(o.t.Context(), "shop", api.Query{})
	o.Servers[0].check(err)
	return versions
}

// runAndUndo ships new code, and reverts one job. The others must then have the code that they had, or be named.
func (o *releaser) runAndUndo() {
	imageOf := func(job string) string {
		status, _, err := o.Up().Job(o.t.Context(), job, api.Query{})
		o.Servers[0].check(err)
		return status.Job.Tasks[0].Image
	}
	before := o.versions()[0]
	had := map[string]string{"mailer": imageOf("mailer"), "invoices": imageOf("invoices")}
	o.push("app:latest", flawless)
	o.run(pick(o.r, "", "-detach"))
	if now := o.versions()[0]; now.Version != before.Version+1 || now.Origin != "" {
		return // The run has changed nothing, or auto_revert has come between.
	}
	said := o.copyVersion(fmt.Sprint("task revert -detach shop ", before.Version), before)
	for job, image := range had {
		if said.code == 0 && imageOf(job) != image && !strings.Contains(said.err, job+`" is not rolled back`) {
			o.fail("%s is left on other code, and is not named: %s", job, said.err)
		}
	}
}

// copyVersion runs a command whose new version must have the code of an earlier one.
func (o *releaser) copyVersion(line string, of *api.Job) screen {
	before := o.versions()[0].Version
	said := o.enter(line)
	if said.code == 0 && o.versions()[0].Version == before+1 {
		o.registry.mu.Lock()
		defer o.registry.mu.Unlock()
		o.copies[before+1] = of.Version
		for i, s := range o.registry.starts { // Some may have started already.
			o.checkOneImage(s, o.registry.starts[:i])
		}
	}
	return said
}

func (o *releaser) repairAll() {
	o.registry.setDown(false)
	for _, m := range o.Clients {
		if o.faults[m] != "" {
			o.repair(m)
		}
	}
}

// checkStart judges each container as it starts.
func (o *releaser) checkStart(now started, earlier []started) {
	o.tell("    %s starts %s for %s/%s version %d", now.machine, now.build.name, now.Job, now.Task, now.Version)
	if !o.offered[now.build] {
		o.fail("nobody has deployed %s", now.build.name)
	}
	o.checkOneImage(now, earlier)
	migrated := slices.ContainsFunc(earlier, func(s started) bool {
		return s.isReleaseStep() && s.build == now.build && s.build.flaw != badMigration &&
			now.at.Sub(s.at) >= migrationTime
	})
	if strings.HasPrefix(now.Image, "app:") && !now.isReleaseStep() && !migrated {
		o.fail("%s starts before its release step has succeeded", now.build.name)
	}
}

func (o *releaser) checkOneImage(now started, earlier []started) {
	tag, _ := api.SplitPin(now.Image)
	for _, s := range earlier {
		sameCode := s.Job == now.Job &&
			(s.Version == now.Version || (s.Job == "shop" && s.Version == o.copies[now.Version]))
		if other, _ := api.SplitPin(s.Image); sameCode && other == tag && s.build != now.build {
			o.fail("version %d runs %s, but version %d ran %s", now.Version, now.build.name, s.Version, s.build.name)
		}
	}
}

// shipFix deploys a good image to the repaired cluster.
func (o *releaser) shipFix(*app) {
	o.repairAll()
	o.pause(60) // Instances wait before they try again.
	o.push("app:latest", flawless)
	o.run("")
	for round := 0; !o.runsNewest(); round++ {
		o.pause(10)
		if round == 60 {
			o.fail("the fix doesn't take over:\n%s%s", o.cube("status shop").out, o.cube("task timeline shop").out)
			return
		}
	}
}

func (o *releaser) runsNewest() bool {
	all := slices.Concat(o.registry.running("web"), o.registry.running("worker"), o.registry.running("mailer"))
	all = slices.DeleteFunc(all, func(s started) bool { return s.Key.Part != "" || s.isReleaseStep() })
	return len(all) == 4 && !slices.ContainsFunc(all, func(s started) bool { return s.build != o.newest["app:latest"] })
}
