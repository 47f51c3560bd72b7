package cubetest

import (
	"fmt"
	"strings"
	"testing"
)

// These stories are about changes that TestCarelessDeployments doesn't generate.

const (
	composeRoute = `x-cube: {routes: [{host: shop.test, port: 3000, tls: "off"}]}`
	spreadKey    = "x-cube: {spread: true}"
)

// siteTask returns a task with a route and a release step.
func siteTask(name, image string, more ...string) string {
	return fmt.Sprintf(`task %q {
  image = %q
  port "http" { to = 3000 }
  route "shop.test" { tls = "off" }
  release { args = ["migrate"] }
  %s
}`, name, image, strings.Join(more, "\n"))
}

// project returns a Compose file with the given top-level key and services.
func project(top string, services ...string) string {
	return "name: shop\nvolumes: {data: {}, uploads: {}}\n" + top + "\nservices:\n  " + strings.Join(services, "\n  ")
}

// says runs a line, and checks its exit code and that its output has all of the texts.
func (o *deployer) says(line string, code int, want ...string) string {
	s := o.consenting(line)
	for _, text := range append(want, "") {
		if s.code != code || !strings.Contains(s.out+s.err, text) {
			o.fail("want exit code %d and %q, got %d:\n%s%s", code, text, s.code, s.out, s.err)
		}
	}
	return s.out + s.err
}

// servesThroughout checks that a line announces no downtime, and that no request fails.
func (o *deployer) servesThroughout(line string, code int) {
	o.pause(5)
	o.watch(o.app, nil)
	if notice := downtimeNotice.FindString(o.says(line, code)); notice != "" {
		o.fail("it says %q", notice)
	}
	o.pause(20)
	o.seen.Lock()
	defer o.seen.Unlock()
	if o.failure != nil {
		o.fail("a request has failed: %v", o.failure)
	}
}

func TestReusedTaskNameStartsNoRetiredCode(t *testing.T) {
	withDeployer(t, 1, func(o *deployer) {
		o.says("run "+o.put("shop.hcl", jobOfTasks(siteTask("web", "app:1"))), 0)
		o.says("run "+o.put("shop.hcl", jobOfTasks(siteTask("app", "app:2"))), 0)
		said := o.says("run "+o.put("shop.hcl", jobOfTasks(siteTask("web", "app:3-bad-migration"))), 2)
		o.pause(20)
		if web := o.containers.instancesOf("web"); len(web) > 0 {
			o.fail("web runs in version %d", web[0].Version)
		}
		if len(o.containers.instancesOf("app")) != 1 || strings.Contains(said, "Still stopping") {
			o.fail("want app to keep running, and the run to say so:\n%s", said)
		}
	})
}

func TestAliasOutlastsAFailedReleaseStep(t *testing.T) {
	file := func(alias, image string) string {
		return jobOfTasks(siteTask("web", image, fmt.Sprintf(`env = { CACHE_URL = "redis://%s:6379" }`, alias)),
			fmt.Sprintf("task \"redis\" {\nimage = \"redis:8\"\naliases = [%q]\nport \"r\" { to = 6379 }\n}", alias))
	}
	withDeployer(t, 1, func(o *deployer) {
		o.says("run "+o.put("shop.hcl", file("cache", "app:1")), 0)
		o.servesThroughout("run "+o.put("shop.hcl", file("kv", "app:2-bad-migration")), 2)
		o.says("task scale -detach shop/redis 0", 0)
		o.pause(30)
		o.says("task scale -detach shop/redis 1", 0)
		o.pause(30)
		if err := o.containers.visit(t.Context()); err != nil {
			o.fail("after redis has been away: %v", err)
		}
	})
}

func TestContainerNameResolvesOnceAProjectSpreads(t *testing.T) {
	services := []string{`cache: {image: "redis:7", restart: always}`,
		`web: {image: "app:1", restart: always, environment: {CACHE_URL: "redis://shop-cache-1:6379"}, ` +
			composeRoute + "}"}
	withDeployer(t, 1, func(o *deployer) {
		o.says("run "+o.put("compose.yaml", project("", services...)), 0)
		o.says("run "+o.put("compose.yaml", project(spreadKey, services...)), 0)
		o.pause(10)
		if err := o.containers.visit(t.Context()); err != nil {
			o.fail("%v", err)
		}
	})
}

func TestOnlyWhatVisitorsNeedIsAnnounced(t *testing.T) {
	file := func(command, env string) string {
		return project("",
			fmt.Sprintf(`web: {image: "app:1", restart: always, environment: {%s}, %s}`, env, composeRoute),
			`cache: {image: "redis:7", restart: always}`,
			fmt.Sprintf(`api: {image: "app:1", restart: always, command: [%s]}`, command),
			`beat: {image: "app:1", restart: always, depends_on: [api]}`)
	}
	const notice = "requests that need api fail"
	// A site that names no other service is taken for a proxy.
	for env, want := range map[string]string{"CACHE_HOST: cache": "", `API_URL: "${API}"`: notice, "": notice} {
		withDeployer(t, 1, func(o *deployer) {
			o.put(".env", "API=http://api:3000\n")
			o.says("run "+o.put("compose.yaml", file("old", env)), 0)
			o.pause(10)
			said := o.says("run "+o.put("compose.yaml", file("new", env)), 0, want)
			if want == "" && downtimeNotice.MatchString(said) {
				o.fail("want no notice:\n%s", said)
			}
		})
	}
}

func TestRevertAnnouncesDowntime(t *testing.T) {
	withDeployer(t, 1, func(o *deployer) {
		o.deploy(wholeApp{form: byHand, code: 1, webs: 2})
		o.deploy(wholeApp{form: byHand, code: 1, webs: 2, dbEdit: 1})
		o.says("task revert -dry-run shop", 0, "Expect downtime: requests that need db fail")
	})
}

func TestSwitchNamesThePortThatIsMissing(t *testing.T) {
	file := func(top, expose string) string {
		return project(top, fmt.Sprintf(`search: {image: "app:1", restart: always, expose: [%s]}`, expose),
			`web: {image: "app:1", restart: always, environment: {SEARCH: "http://search:7700"}, `+composeRoute+"}")
	}
	withDeployer(t, 1, func(o *deployer) {
		o.says("run "+o.put("compose.yaml", file("", "")), 0)
		o.says("run "+o.put("compose.yaml", file(spreadKey, "")), 0, "Warning: ", "give search expose: [7700]")
		o.says("run "+o.put("compose.yaml", file("", "")), 0)
		if said := o.says("run "+o.put("compose.yaml", file(spreadKey, "7700")), 0); strings.Contains(said, "expose") {
			o.fail("the warning has stayed:\n%s", said)
		}
	})
}

func TestServersRefusalPointsIntoTheComposeFile(t *testing.T) {
	withDeployer(t, 1, func(o *deployer) {
		file := project("", `web: {image: "app:1", restart: always, ports: ["5555:80"]}`)
		o.says("run "+o.put("compose.yaml", file), 1, "compose.yaml:5: services.web.ports: ", "Cube itself uses port")
	})
}

func TestNightlyJobLearnsAtOnceThatItIsLockedOut(t *testing.T) {
	const nightly = `task "nightly" {
  type  = "batch"
  image = "app:1"
  env   = { DATABASE_URL = "postgres://db.shop.cube.internal/shop" }
  periodic { crons = ["0 3 * * *"] }
}`
	file := func(more string) string {
		return project(spreadKey, `db: {image: "postgres:18", restart: always, volumes: ["data:/data"]`+more+"}")
	}
	withDeployer(t, 1, func(o *deployer) {
		o.says("run "+o.put("compose.yaml", file("")), 0)
		o.says("run "+o.put("nightly.hcl", nightly), 0, "which would refuse it", `x-cube: {allow: ["nightly"]}`)
		o.says("run "+o.put("compose.yaml", file(`, expose: [5432], x-cube: {allow: ["nightly"]}`)), 0)
		if said := o.says("run "+o.put("nightly.hcl", nightly), 0); strings.Contains(said, "would refuse") {
			o.fail("the warning has stayed:\n%s", said)
		}
	})
}

func TestLinkedVolumesMoveTogether(t *testing.T) {
	file := project(spreadKey, `web: {image: "app:1", restart: always, volumes: ["uploads:/u"]}`,
		`db: {image: "postgres:18", restart: always, volumes: ["data:/data"]}`,
		`backup: {image: "app:1", restart: always, volumes: ["data:/d:ro", "uploads:/u:ro"]}`)
	withDeployer(t, 1, func(o *deployer) {
		o.says("run "+o.put("compose.yaml", file), 0)
		to := machineAfter(o.containers.instancesOf("web")[0].machine)
		o.says("volume move -to "+to+" uploads_shop", 0, "Moved volume uploads_shop", "Moved volume data_shop")
	})
}

func TestSharedVolumeIsNotNamedAfterItsFirstService(t *testing.T) {
	file := project("", `migrate: {image: "app:1", command: report, volumes: [uploads:/uploads]}`,
		`web: {image: "app:1", restart: always, volumes: [uploads:/uploads]}`)
	withDeployer(t, 1, func(o *deployer) {
		o.says("run "+o.put("compose.yaml", file), 0, "volume uploads_shop for the tasks that share it")
		o.says("run "+o.put("compose.yaml", strings.ReplaceAll(file, "app:1", "app:2")), 0)
		if said := o.says("task revert shop", 0); strings.Count(said, "the tasks that share volume uploads_shop") != 1 {
			o.fail("want one warning for the volume:\n%s", said)
		}
		o.pause(60)
		o.cube("node drain -detach -force " + o.containers.instancesOf("web")[0].machine)
		o.pause(60)
		said := o.cube("status").out
		if !strings.Contains(said, "stopped shop/web[0]") || strings.Contains(said, "migrate") {
			o.fail("want a problem for web alone:\n%s", said)
		}
	})
}
