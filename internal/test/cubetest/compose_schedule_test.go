package cubetest

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"cube/api"
)

// scheduledShop returns a project whose web service has a release step, and lets others write to its uploads.
func scheduledShop(top, image string, more ...string) string {
	web := fmt.Sprintf(`web: {image: %q, restart: always, depends_on: [db], volumes: [uploads:/uploads], x-cube: {
    routes: [{host: shop.test, port: 3000, tls: "off"}], release: migrate, multi_writer: [/uploads]}}`, image)
	const db = `db: {image: "postgres:18", restart: always, volumes: [data:/data], container_name: shop_db}`
	return project(top, append(more, web, db)...)
}

func nightlyService(image string) string {
	return fmt.Sprintf(`nightly: {image: %q, command: report, profiles: [cron], volumes: [uploads:/uploads],
    x-cube: {schedule: {crons: "0 0 1 7 *", max_run_duration: 1h}}}`, image)
}

// startsOf returns the containers that have been started for a task.
func (c *appContainers) startsOf(task string) []started {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(c.all), func(s started) bool { return s.Task != task })
}

// runNightly dispatches the scheduled service, and checks its image.
func (o *deployer) runNightly(image string) started {
	o.says("task dispatch shop-nightly", 0)
	runs := o.containers.startsOf("nightly")
	if len(runs) == 0 {
		o.t.Fatal("the nightly job has not run")
	}
	run := runs[len(runs)-1]
	if got, _ := api.SplitPin(run.Image); got != "docker.io/library/"+image {
		o.fail("the nightly job runs %s, want %s", got, image)
	}
	return run
}

func TestScheduledServiceIsPartOfItsProject(t *testing.T) {
	for _, top := range []string{"", spreadKey} {
		withDeployer(t, 1, func(o *deployer) {
			deploy := func(image string, code int) {
				o.says("run "+o.put("compose.yaml", scheduledShop(top, image, nightlyService(image))), code)
			}
			deploy("app:1", 0)
			run, web := o.runNightly("app:1"), o.containers.instancesOf("web")[0]
			if run.machine != web.machine || run.Volumes[0].Source != web.Volumes[0].Source || run.Volumes[0].ReadOnly {
				o.fail("the run has %v on %s, but web has %v on %s", run.Volumes, run.machine, web.Volumes, web.machine)
			}
			for _, name := range []string{"db", "shop-db"} {
				service, err := o.containers.table.Lookup(o.t.Context(), name+"."+run.NamesOf)
				o.Servers[0].check(err)
				port := service.Spec().Ports[0]
				mayCall := func(job string) bool { return port.Allow.Allows("shop", api.SlotName{Job: job}) }
				if port.At != 5432 || !mayCall("shop-nightly") || mayCall("stranger") {
					o.fail("%s has the port %+v, want 5432 for the nightly job alone", name, port)
				}
			}

			deploy("app:2", 0)
			o.runNightly("app:2")
			o.says("task revert shop", 0)
			o.runNightly("app:1")
			deploy("app:3-bad-migration", 2)
			o.runNightly("app:1")
		})
	}
}

func TestScheduleEndsWithItsServiceOrItsProject(t *testing.T) {
	withDeployer(t, 1, func(o *deployer) {
		without, with := scheduledShop("", "app:1"), scheduledShop("", "app:1", nightlyService("app:1"))
		stopped := func(want string) { o.says("task status -t {{.Job.Stopped}} shop-nightly", 0, want) }
		o.says("run "+o.put("compose.yaml", without), 0)
		o.says("run "+o.put("compose.yaml", with), 0, "Expect downtime")
		o.says("run "+o.put("compose.yaml", with), 0, "No changes")
		o.says("stop shop", 0)
		stopped("true")
		o.says("run "+o.put("compose.yaml", with), 0)
		stopped("false")
		o.says("run "+o.put("compose.yaml", without), 0, `Stopping job "shop-nightly"`)
		stopped("true")
	})
}

func TestOneShotServiceOutlastsRestartsAndScalingOfOthers(t *testing.T) {
	file := project("", `setup: {image: "app:1", command: report}`,
		`web: {image: "app:1", restart: always, depends_on: {setup: {condition: service_completed_successfully}}}`)
	withDeployer(t, 1, func(o *deployer) {
		o.says("run "+o.put("compose.yaml", file), 0)
		for line := range strings.SplitSeq("restart shop/web,scale shop/web=2,stop shop/web,scale shop/web=1", ",") {
			o.says(line, 0)
			if n := len(o.containers.startsOf("setup")); n != 1 {
				o.fail("after %q, the one-shot service has run %d times", line, n)
			}
		}
	})
}

// sharingShop returns a project in which web and the given services write to the uploads, without multi_writer.
func sharingShop(top string, more ...string) string {
	return project(top, append(more, `web: {image: "app:1", restart: always, volumes: [uploads:/uploads]}`)...)
}

func TestScheduledServiceWritesBesideAService(t *testing.T) {
	for _, top := range []string{"", spreadKey} {
		withDeployer(t, 1, func(o *deployer) {
			o.says("run "+o.put("compose.yaml", sharingShop(top)), 0)
			o.says("run "+o.put("compose.yaml", sharingShop(top, nightlyService("app:1"))), 0)
			web := o.containers.instancesOf("web")[0]
			run := o.runNightly("app:1")
			if run.machine != web.machine || run.Volumes[0].Source != web.Volumes[0].Source || run.Volumes[0].ReadOnly {
				o.fail("the run has %v on %s, but web has %v on %s", run.Volumes, run.machine, web.Volumes, web.machine)
			}
			if !web.alive() {
				o.fail("web has stopped for the run")
			}
			o.says("run "+o.put("compose.yaml", sharingShop(top, nightlyService("app:2"))), 0)
			o.runNightly("app:2")
			o.says("restart shop/web", 0)
			o.says("run "+o.put("compose.yaml", sharingShop(top)), 0)
		})
	}
}

func TestScheduledServicesShareAVolumeOfTheirOwn(t *testing.T) {
	const weekly = `weekly: {image: "app:1", command: report, volumes: [uploads:/uploads], x-cube: {schedule: "@yearly"}}`
	file := project("", `web: {image: "app:1", restart: always}`, nightlyService("app:1"), weekly)
	withDeployer(t, 1, func(o *deployer) {
		o.says("run "+o.put("compose.yaml", file), 0)
		first := o.runNightly("app:1")
		o.says("run "+o.put("compose.yaml", file), 0)
		o.says("task dispatch shop-weekly", 0)
		second := o.containers.startsOf("weekly")[0]
		if first.machine != second.machine || first.Volumes[0].Source != second.Volumes[0].Source {
			o.fail("one has %v on %s, the other %v on %s", first.Volumes, first.machine, second.Volumes, second.machine)
		}
	})
}

func TestRunsOfAScheduledServiceWriteInTurn(t *testing.T) {
	nightly := strings.Replace(nightlyService("app:1"), "max_run_duration: 1h", "prohibit_overlap: false", 1)
	withDeployer(t, 1, func(o *deployer) {
		o.says("run "+o.put("compose.yaml", sharingShop("", nightly)), 0)
		o.says("task dispatch -detach shop-nightly", 0)
		o.pause(1)
		o.says("task dispatch shop-nightly", 0)
		runs := o.containers.startsOf("nightly")
		if len(runs) != 2 {
			o.t.Fatalf("%d runs have started, want 2", len(runs))
		}
		if gap := runs[1].at.Sub(runs[0].at); gap < migrationTime {
			o.fail("the second run starts %s after the first, which takes %s", gap, migrationTime)
		}
	})
}

func TestOtherJobCannotWriteBesideAScheduledService(t *testing.T) {
	const other = `job "blog-nightly" {
  defaults = "compose"
  meta { compose_job = "blog" }
  task "intruder" {
    image = "app:1"
    volume "uploads" {
      source      = "uploads_shop"
      destination = "/uploads"
      access      = %q
    }
  }
}`
	withDeployer(t, 1, func(o *deployer) {
		o.says("run "+o.put("compose.yaml", sharingShop("", nightlyService("app:1"))), 0)
		run := func(access string) string { return "run -detach " + o.put("../blog.hcl", fmt.Sprintf(other, access)) }
		o.says(run(api.AccessWriterPerTask), 1, "writes to volume uploads_shop")
		o.says(run(api.AccessMultiWriter), 1, "writes to volume uploads_shop")
		o.says("stop shop", 0)
		o.says(run(api.AccessWriterPerTask), 1, `belongs to job "shop"`)
		o.says(run(api.AccessMultiWriter), 0) // The servers accept it, but the scheduler keeps it from the data.
		o.pause(30)
		if starts := o.containers.startsOf("intruder"); len(starts) > 0 {
			o.fail("the other job has started with %v", starts[0].Volumes)
		}
	})
}

func TestScheduledServiceReadsAVolumeWithOneWriter(t *testing.T) {
	const export = `nightly: {image: "app:1", command: report, volumes: ["data:/data:ro"], x-cube: {schedule: "@yearly"}}`
	withDeployer(t, 1, func(o *deployer) {
		o.says("run "+o.put("compose.yaml", scheduledShop(spreadKey, "app:1", export)), 0)
		run, db := o.runNightly("app:1"), o.containers.instancesOf("db")[0]
		if run.machine != db.machine || run.Volumes[0].Source != db.Volumes[0].Source {
			o.fail("the run has %v on %s, but db has %v on %s", run.Volumes, run.machine, db.Volumes, db.machine)
		}
	})
}
