package cubetest

import (
	"fmt"
	"math/rand/v2"
)

// wholeApp is one state of an app with web instances, a worker, a nightly job, uploads, a cache and a database.
type wholeApp struct {
	form            appForm
	code            int  // the tag of the app's image
	migrationFails  bool // the release step of that code does
	crashes         bool // web does, with that code
	staysFailed     bool // the file says auto_revert = false
	oneShot         bool // a Compose project migrates in a service of its own
	localPort       bool // web also has a port on 127.0.0.1, which changes the label of the other one
	secondHost      bool // web has another route
	webs, workers   int
	uploads         string // the volume's access; "" for no volume
	workerUploads   bool   // the worker writes to it too
	release         bool
	releaseUploads  bool // the step writes to the volume
	startFirst      bool // the file insists that web starts beside its old instance
	cache           bool
	dbEdit, webEdit int
}

// appForm is how an app is written. An app can go from either kind of Compose project to any form.
type appForm string

const (
	composeOnOneNode appForm = "compose"
	composeSpread    appForm = "spread"
	byHand           appForm = "task-file"
)

// appChanges returns the edits that a team makes between two runs.
func appChanges(r *rand.Rand) []func(*wholeApp) {
	return []func(*wholeApp){
		func(a *wholeApp) { a.newCode(false) },
		func(a *wholeApp) { a.newCode(r.IntN(2) == 0) },
		func(a *wholeApp) {
			a.newCode(false)
			a.crashes = true
		},
		func(a *wholeApp) { a.staysFailed = !a.staysFailed },
		func(a *wholeApp) { a.oneShot = !a.oneShot },
		func(a *wholeApp) { a.localPort = !a.localPort },
		func(a *wholeApp) { a.secondHost = !a.secondHost },
		func(a *wholeApp) { a.webs = 1 + r.IntN(3) },
		func(a *wholeApp) { a.workers = r.IntN(3) },
		func(a *wholeApp) { a.uploads = pick(r, "", "single-writer", "multi-writer") },
		func(a *wholeApp) { // This is Cube's advice for a second instance.
			a.newCode(r.IntN(4) == 0)
			a.webs++
			a.uploads = when(a.uploads != "", "multi-writer")
		},
		func(a *wholeApp) { a.workerUploads = !a.workerUploads },
		func(a *wholeApp) { a.release = r.IntN(4) > 0 },
		func(a *wholeApp) { a.releaseUploads = !a.releaseUploads },
		func(a *wholeApp) { a.startFirst = r.IntN(3) == 0 },
		func(a *wholeApp) { a.cache = !a.cache },
		func(a *wholeApp) { a.dbEdit++ },
		func(a *wholeApp) { a.webEdit++ },
		func(a *wholeApp) {
			if a.form != byHand {
				a.form = pick(r, composeOnOneNode, composeSpread, composeSpread, byHand)
			}
		},
	}
}

func randomApp(r *rand.Rand) wholeApp {
	a := wholeApp{form: pick(r, composeOnOneNode, composeOnOneNode, composeSpread, byHand, byHand, byHand), code: 1,
		webs: pick(r, 1, 1, 2, 3), workers: 1, uploads: pick(r, "", "single-writer", "single-writer", "multi-writer"),
		workerUploads: r.IntN(3) == 0, release: r.IntN(4) > 0, cache: r.IntN(3) > 0,
		staysFailed: r.IntN(2) == 0, oneShot: r.IntN(2) == 0, localPort: r.IntN(3) == 0}
	return a.valid()
}

// changed returns the app after one to five edits.
func (a wholeApp) changed(r *rand.Rand) wholeApp {
	for range 1 + r.IntN(5) {
		pick(r, appChanges(r)...)(&a)
	}
	return a.valid()
}

func (a *wholeApp) newCode(migrationFails bool) {
	a.code++
	a.migrationFails, a.crashes = migrationFails, false
}

// valid drops what the app's form or its other settings rule out.
func (a wholeApp) valid() wholeApp {
	if a.uploads == "single-writer" {
		a.webs = 1
		a.startFirst = false
		a.workerUploads = a.workerUploads && a.form != byHand && a.workers <= 1
	}
	a.oneShot = a.oneShot && a.form != byHand
	mayPublish := a.webs == 1 && (a.form != composeSpread || a.uploads != "")
	a.localPort = a.localPort && (mayPublish || a.form == byHand)
	if a.uploads == "" {
		a.workerUploads = false
		a.releaseUploads = false
	}
	return a
}

func (a wholeApp) image() string {
	return fmt.Sprintf("app:%d%s%s", a.code, when(a.migrationFails, "-bad-migration"), when(a.crashes, "-crashes"))
}

func (a wholeApp) hasRelease() bool { return a.release && !a.oneShot }

// fails reports whether a deployment of the app has to fail.
func (a wholeApp) fails() bool { return a.crashes || (a.migrationFails && (a.release || a.oneShot)) }

// file returns the name and the text of the app's file.
func (a wholeApp) file() (name, text string) {
	if a.form == byHand {
		return "shop.hcl", a.taskFile()
	}
	return "compose.yaml", a.composeFile()
}

func (a wholeApp) taskFile() string {
	uploads := fmt.Sprintf("volume \"uploads\" {\ndestination = \"/uploads\"\naccess = %q\n}", a.uploads)
	release := fmt.Sprintf("release {\nargs = [\"migrate\"]\nvolumes = [%s]\n}", when(a.releaseUploads, `"uploads"`))
	web := fmt.Sprintf("port %q { to = 3000 }\n", "http"+when(a.localPort, "-2")) +
		when(a.secondHost, `route "www.shop.test" { tls = "off" }`+"\n") +
		"update {\nhealthy_deadline = \"30s\"\n" + when(a.startFirst, "order = \"start-first\"\n") +
		when(a.staysFailed, "auto_revert = false\n") + "}"
	const cache = `task "cache" {
		image = "redis:8"
		port "redis" { to = 6379 }
	}`
	return fmt.Sprintf(`job "shop" {
	task "web" {
		image = %[1]q
		count = %[2]d
		env = { DATABASE_URL = "postgres://db:5432/shop", CACHE_URL = %[3]q, EDIT = "%[4]d" }
		route "shop.test" { tls = "off" }
		depends_on "db" {}
		%[5]s
	}
	task "worker" {
		image = %[1]q
		args = ["work"]
		count = %[6]d
		%[7]s
	}
	task "db" {
		image = "postgres:18"
		env = { EDIT = "%[8]d" }
		port "sql" { to = 5432 }
		volume "data" { destination = "/data" }
	}
	%[9]s
}
task "nightly" {
	type = "batch"
	image = %[1]q
	args = ["report"]
	periodic { crons = ["* * * * *"] }
}`, a.image(), a.webs, when(a.cache, "redis://cache:6379"), a.webEdit,
		when(a.uploads != "", uploads+"\n")+when(a.release, release+"\n")+web,
		a.workers, when(a.workerUploads, uploads), a.dbEdit, when(a.cache, cache))
}

// composeFile leaves the ports of the database and the cache to their images.
func (a wholeApp) composeFile() string {
	const uploads = "uploads:/uploads"
	shared := a.uploads == "multi-writer"
	web := `routes: [{host: shop.test, port: 3000, tls: "off"}` +
		when(a.secondHost, `, {host: www.shop.test, port: 3000, tls: "off"}`) + "], " +
		when(a.hasRelease(), "release: {command: migrate"+when(a.releaseUploads, ", volumes: [/uploads]")+"}, ") +
		"update: {healthy_deadline: 30s" + when(a.staysFailed, ", auto_revert: false") + "}"
	return fmt.Sprintf(`name: shop
%[1]s
services:
  web:
    image: %[2]s
    restart: always
    scale: %[3]d
    environment: {DATABASE_URL: "postgres://db:5432/shop", CACHE_URL: %[4]q, EDIT: "%[5]d"}
    depends_on: {db: {condition: service_started}, %[13]s}
    ports: [%[14]s]
    volumes: [%[6]s]
    x-cube: {multi_writer: [%[7]s], %[15]s}
  worker:
    image: %[2]s
    restart: always
    command: [work]
    scale: %[8]d
    volumes: [%[9]s]
    x-cube: {multi_writer: [%[10]s]}
  db:
    image: postgres:18
    restart: always
    environment: {EDIT: "%[11]d"}
    volumes: ["data:/data"]
  %[12]s
  %[16]s
volumes: {data: {}, uploads: {}}
`, when(a.form == composeSpread, "x-cube: {spread: true}"), a.image(), a.webs, when(a.cache, "redis://cache:6379"),
		a.webEdit, when(a.uploads != "", uploads), when(shared, "/uploads"), a.workers, when(a.workerUploads, uploads),
		when(shared && a.workerUploads, "/uploads"), a.dbEdit, when(a.cache, "cache: {image: redis:8, restart: always}"),
		when(a.oneShot, "migrate: {condition: service_completed_successfully}"),
		when(a.localPort, `"127.0.0.1:3000:3000"`), web,
		when(a.oneShot, fmt.Sprintf("migrate: {image: %q, command: [migrate]}", a.image())))
}
