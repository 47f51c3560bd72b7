package cubetest

import (
	"fmt"
	"strings"
	"testing"

	"cube/api"
)

// In the files of these tests, TAG stands for the tag of the release.

func taskFileShop(more ...string) string {
	return jobOfTasks(fmt.Sprintf(`task "web" {
  image = "app:TAG"
  port "http" { to = 3000 }
  route "shop.test" { tls = "off" }
  %s
}`, strings.Join(more, "\n")))
}

// composeWeb returns a service with a route. extension has further keys of x-cube.
func composeWeb(keys, extension string) string {
	const route = `routes: [{host: shop.test, port: 3000, tls: "off"}]`
	return fmt.Sprintf(`web: {image: "app:TAG", restart: always, x-cube: {%s, %s}, %s}`, route, extension, keys)
}

// release returns the line that runs a file with the given tag.
func (o *deployer) release(name, text string, tag int) string {
	return "run " + o.put(name, strings.ReplaceAll(text, "TAG", fmt.Sprint(tag)))
}

// announces runs a line, and checks how its notice ends.
func (o *deployer) announces(line, want string) {
	o.pause(5)
	if notice := downtimeNotice.FindString(o.says(line, 0)); !strings.HasSuffix(notice, want) {
		o.fail("the notice is %q, want it to end with %q", notice, want)
	}
}

func TestRemedyRemovesTheDowntime(t *testing.T) {
	const (
		uploads    = `volume "uploads" { destination = "/uploads" }`
		shared     = "volume \"uploads\" {\ndestination = \"/uploads\"\naccess = \"multi-writer\"\n}"
		route      = `route "shop.test" { tls = "off" }`
		twoAtOnce  = "count = 2\nupdate {\norder = \"stop-first\"\nmax_parallel = %d\n}"
		converted  = "job \"shop\" {\ndefaults = \"compose\""
		mount      = "volumes: [uploads:/uploads]"
		loopback   = `ports: ["127.0.0.1:8000:3000"]`
		startFirst = "update: {order: start-first}"
		callsCache = `environment: {CACHE_URL: "redis://cache:6379"}`
		cache      = `cache: {image: "redis:TAG", restart: always, x-cube: {%s}}`
		worker     = `worker: {image: "app:1", restart: always, depends_on: [web], x-cube: {` + startFirst + "}}"
		oldWriter  = "because the old version allows no second writer on volume uploads_shop"
	)
	asConverted := func(file string) string { return strings.Replace(file, `job "shop" {`, converted, 1) }
	withPort := func(keys, more string) string {
		const task = "task \"web\" {\nimage = \"app:TAG\"\nport \"http\" {\nto = 3000\n%s\n}\n%s\n}"
		return jobOfTasks(fmt.Sprintf(task, keys, more))
	}
	// once is how the notice of the run with the remedy ends, if it has one.
	tests := []struct{ name, file, before, cause, remedy, after, once string }{
		{"a volume", "shop.hcl", taskFileShop(uploads), "only one instance may write to volume uploads_shop",
			`set access = "multi-writer" in volume uploads if it holds no database`, taskFileShop(shared), oldWriter},
		{"a converted project", "shop.hcl", asConverted(taskFileShop(uploads)),
			"only one instance may write to volume uploads_shop",
			`set access = "multi-writer" in volume uploads if it holds no database`,
			asConverted(taskFileShop(shared)), oldWriter},
		{"a static port", "shop.hcl", withPort("static = 8000", route), "only one instance can have port 8000",
			"remove static from its ports if the route is enough", withPort("", route), ""},
		{"no route", "shop.hcl", withPort("static = 8000\npublic = true", ""), "only one instance can have port 8000",
			"replace static with a route if it serves HTTP", withPort("", route),
			"port 8000 goes offline, because the new version has nothing in its place"},
		{"the order", "shop.hcl", taskFileShop(`update { order = "stop-first" }`), "the update order is stop-first",
			`set order = "start-first" in the update block`, taskFileShop(`update { order = "start-first" }`), ""},
		{"all at once", "shop.hcl", taskFileShop(fmt.Sprintf(twoAtOnce, 2)), "all instances stop at once",
			"set max_parallel = 1 in the update block", taskFileShop(fmt.Sprintf(twoAtOnce, 1)), ""},

		{"a service's volume", "compose.yaml", project("", composeWeb(mount, "")),
			"only one instance may write to volume uploads_shop",
			"add x-cube: {multi_writer: [/uploads]} if no database is stored there",
			project("", composeWeb(mount, "multi_writer: [/uploads]")), oldWriter},
		{"leftover ports", "compose.yaml", project("", composeWeb(loopback, "")),
			"only one instance can have port 8000", "remove its ports if the route is enough",
			project("", composeWeb("", "")), ""},
		{"a volume and ports", "compose.yaml", project("", composeWeb(mount+", "+loopback, "")),
			"only one instance may write to volume uploads_shop",
			"add x-cube: {multi_writer: [/uploads]} if no database is stored there, and remove its ports if the route is enough",
			project("", composeWeb(mount, "multi_writer: [/uploads]")), oldWriter},
		{"a service without a route", "compose.yaml",
			project("", `web: {image: "app:TAG", restart: always, `+loopback+"}"),
			"only one instance can have port 8000", "replace its ports with routes under x-cube if it serves HTTP",
			project("", composeWeb("", "")), "also lead to containers that aren't ready"},
		{"a service's order", "compose.yaml", project("", composeWeb("", "update: {order: stop-first}")),
			"the update order is stop-first", "set x-cube: {update: {order: start-first}}",
			project("", composeWeb("", startFirst)), ""},
		{"all replicas at once", "compose.yaml",
			project("", composeWeb("scale: 2", "update: {order: stop-first, max_parallel: 2}")),
			"all instances stop at once", "set x-cube: {update: {max_parallel: 1}}",
			project("", composeWeb("scale: 2", "update: {order: stop-first, max_parallel: 1}")), ""},
		{"a site that a service depends on", "compose.yaml", project("", composeWeb("", ""), worker),
			"the update order is stop-first",
			"set x-cube: {update: {order: start-first}}, and put x-cube: {spread: true} at the top of the file",
			project(spreadKey, composeWeb("", startFirst), worker), "because the job leaves its own networks"},
		{"a called service", "compose.yaml", project("", composeWeb(callsCache, ""), fmt.Sprintf(cache, "")),
			"the update order is stop-first",
			"set x-cube: {update: {order: start-first}}, and put x-cube: {spread: true} at the top of the file",
			project(spreadKey, composeWeb(callsCache, ""), fmt.Sprintf(cache, startFirst)),
			"because the job leaves its own networks"},
		{"a called service of a project that spreads", "compose.yaml",
			project(spreadKey, composeWeb(callsCache, ""), fmt.Sprintf(cache, "")), "the update order is stop-first",
			"set x-cube: {update: {order: start-first}}",
			project(spreadKey, composeWeb(callsCache, ""), fmt.Sprintf(cache, startFirst)), ""},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			withDeployer(t, 1, func(o *deployer) {
				o.says(o.release(test.file, test.before, 1), 0)
				o.announces(o.release(test.file, test.before, 2),
					fmt.Sprintf(", because %s (to avoid this in later updates, %s)", test.cause, test.remedy))
				if test.once == "" {
					o.servesThroughout(o.release(test.file, test.after, 3), 0)
				} else {
					o.announces(o.release(test.file, test.after, 3), test.once)
				}
				o.servesThroughout(o.release(test.file, test.after, 4), 0)
			})
		})
	}
}

func TestRemedyForALackOfRoom(t *testing.T) {
	files := []struct{ name, text, key string }{
		{"shop.hcl", taskFileShop("constraint {\nattribute = \"node.name\"\nvalue = \"n1\"\n}",
			"resources { memory = MIB }"), "resources"},
		{"compose.yaml", project("", composeWeb("deploy: {resources: {reservations: {memory: MIBm}}}", "")),
			"deploy.resources"},
	}
	for _, file := range files {
		withDeployer(t, 1, func(o *deployer) {
			nodes, _, err := o.Up().ListNodes(o.t.Context(), api.Query{})
			o.Servers[0].check(err)
			reserving := func(percent int64, tag int) string {
				memory := fmt.Sprint(nodes[0].Resources.Memory * percent / 100)
				return o.release(file.name, strings.Replace(file.text, "MIB", memory, 1), tag)
			}
			o.says(reserving(60, 1), 0)
			o.announces(reserving(60, 2),
				"because no node has room for an extra instance (to avoid this in later updates, stop other jobs or reserve less under "+file.key+")")
			o.servesThroughout(reserving(30, 3), 0)
		})
	}
}

func TestRemedyForAFullQuota(t *testing.T) {
	withDeployer(t, 1, func(o *deployer) {
		limit := func(memory int64) {
			_, err := o.Up().SetQuota(o.t.Context(), api.DefaultNamespace, api.Quota{Memory: &memory}, api.WriteMeta{})
			o.Servers[0].check(err)
		}
		file := taskFileShop("resources { memory = 100 }")
		limit(100)
		o.says(o.release("shop.hcl", file, 1), 0)
		o.announces(o.release("shop.hcl", file, 2), "(to avoid this in later updates, raise the namespace's quota)")
		limit(200)
		o.servesThroughout(o.release("shop.hcl", file, 3), 0)
	})
}

func TestRouteMovesWithoutDowntimeInTwoRuns(t *testing.T) {
	const route = `route "shop.test" { tls = "off" }`
	file := func(routed string, tasks ...string) string {
		for i, name := range tasks {
			tasks[i] = fmt.Sprintf("task %q {\nimage = \"app:1\"\nport \"http\" { to = 3000 }\n%s\n}", name,
				when(name == routed, route))
		}
		return jobOfTasks(tasks...)
	}
	withDeployer(t, 1, func(o *deployer) {
		o.says("run "+o.put("shop.hcl", file("web", "web")), 0)
		o.announces("run "+o.put("shop.hcl", file("proxy", "web", "proxy")),
			"(to avoid this in later updates, add the port in one run and move the route in the next)")
		o.servesThroughout("run "+o.put("shop.hcl", file("proxy", "web", "proxy", "next")), 0)
		o.servesThroughout("run "+o.put("shop.hcl", file("next", "web", "proxy", "next")), 0)
	})
}

func TestNoRemedyWhereNoneExists(t *testing.T) {
	const calls = `environment: {DATABASE_URL: "postgres://db:5432/shop"}`
	for db, want := range map[string]string{
		`image: "postgres:18", volumes: [data:/data]`:  "a database can't run twice",
		`image: "redis:8", volumes: [data:/data]`:      "only one instance may write to volume data_shop",
		`image: "redis:8", ports: ["127.0.0.1:80:80"]`: "only one instance can have port 80",
	} {
		withDeployer(t, 1, func(o *deployer) {
			file := project("", composeWeb(calls, ""), "db: {restart: always, environment: {EDIT: vTAG}, "+db+"}")
			o.says(o.release("compose.yaml", file, 1), 0)
			o.announces(o.release("compose.yaml", file, 2), "requests that need db fail during the restart, because "+want)
		})
	}
}
