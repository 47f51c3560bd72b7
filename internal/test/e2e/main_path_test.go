//go:build integration && rclone && long

package e2e

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"
)

const (
	upgradeRecipe = "Upgrade PostgreSQL"
	visitShop     = "curl -fsS -m 10 https://shop.example.com"
	queryShop     = "cube exec shop/db -- psql -U postgres shop -Atc "
	runReport     = "cube task dispatch %[1]s; cube logs %[1]s"
	asAlice       = "export XDG_CONFIG_HOME=~/alice; "
	countMachines = "cube cluster status -t '{{.Voters}} {{.Nodes.Ready}}'"
	isContinuous  = "cube volume list | grep -cm1 '^data_shop .*continuous'"
	hasStandby    = "cube status shop | grep -c 'with every commit'"
	findPrimary   = `cube volume list -t '{{range .}}{{if and (eq .Name "data_shop") (eq .State "current") ` +
		`(eq .Label.Owner "shop")}}{{.NodeName}}{{end}}{{end}}'`
	promoted = "which has every commit" // in the message about a failover to the standby
)

// TestMainPath follows getting-started.md, production.md and daily-tasks.md in order, with the pages' own app and a
// real PostgreSQL. Most recipes show their result, which is compared with the page. See recipes for the others.
func TestMainPath(t *testing.T) {
	g := newGuide(t, 3)
	g.laptop.followPage(readRepositoryFile(t, "website/docs/getting-started.md"))
	g.laptop.stopAgent[0]()
	g.await("docker ps -aq", "")

	recipes := g.recipes()
	for _, s := range slices.Concat(g.sections("production.md"), g.sections("daily-tasks.md")) {
		t.Log("##", s.title)
		if recipe, ok := recipes[s.title]; ok {
			recipe(s)
			delete(recipes, s.title)
		} else {
			g.follow(s)
		}
	}
	if len(recipes) > 0 {
		t.Errorf("the pages no longer have the sections %q", slices.Sorted(maps.Keys(recipes)))
	}
}

// recipes returns the way to follow each section whose text asks or claims more than its blocks show.
func (g *guide) recipes() map[string]func(section) {
	then := func(script, want string) func(section) {
		return func(s section) {
			g.follow(s)
			g.says(script, want)
		}
	}
	return map[string]func(section){
		"5. Grow to three machines":        g.useNewMachines,
		"6. Turn on failover":              g.turnOnFailover,
		"Deploy a change with a migration": then(queryShop+"'SELECT item, note FROM orders'", "teapot|"),
		"Roll back":                        then(fmt.Sprintf(runReport, "report"), "Hello! Orders so far: 1"),
		"Set up staging":                   then(fmt.Sprintf(runReport, "staging:report"), "Orders so far: 0"),
		"Promote staging to production":    then(queryShop+"'SELECT item, price FROM orders'", "teapot|"),
		"Change the database's password":   g.changePassword,
		"Give a task more memory":          then("cube status shop", "/256 MiB"),
		"Add a teammate": then(asAlice+"cube login 203.0.113.1 HER-INVITATION; "+queryShop+"'TABLE orders'",
			"teapot"),
		"Remove a teammate": then(asAlice+"! cube status shop", "invalid or expired"),
		"Deploy from CI": then("! CUBE_ADDR=203.0.113.1:5556 CUBE_TOKEN=$(cat ~/deploy.token) cube exec shop/db -- id",
			`"exec" capability`),
		"Undo a mistake in the database": g.undoMistake,
		upgradeRecipe:                    func(section) {}, // It needs an older shop: see TestUpgradePostgres.
		"Patch and reboot a machine":     g.reboot,
		"Recover from a dead machine":    g.loseMachine,
	}
}

func (g *guide) useNewMachines(s section) {
	g.follow(s)
	g.await(`cube status shop | awk '/^shop.web\[.* running /{print $3}' | sort -u | wc -l`, "2")
	addresses := []string{"10.77.0.1", "10.77.0.2", "10.77.0.3"}
	g.pointDNS(addresses...)
	for _, address := range addresses {
		g.await(visitShop+" --connect-to ::"+address, "Hello! Orders so far: 1")
	}
	g.says("cube operator doctor || true", "[node-loss]")
	if calls := g.calls.String(); !strings.Contains(calls, "/hook") || strings.Count(calls, "/ping") < 2 {
		g.t.Errorf("want a test message, a test call and a heartbeat, got:\n%s", calls)
	}
}

// turnOnFailover leaves out the DNS provider. The page shows its block without a file name, so it isn't saved.
func (g *guide) turnOnFailover(s section) {
	g.follow(s)
	g.await(hasStandby, "1")
}

func (g *guide) changePassword(s section) {
	old := g.run("cube exec shop/web -- printenv DATABASE_URL 2>/dev/null")
	g.follow(s)
	g.says(visitShop, "Orders so far: 1")
	g.says(fmt.Sprintf(runReport, "report"), "Orders so far: 1")
	g.says("! cube exec shop/web -- env DATABASE_URL="+old+" python app.py report", "authentication failed")
}

func (g *guide) undoMistake(s section) {
	g.await(isContinuous, "1")
	// The moment has no fractions, so the mistake has to come in a later second.
	before := g.run("date '+%F %T'")
	g.says(queryShop+"'SELECT pg_sleep(1); DELETE FROM orders'", "DELETE 1")
	g.says(visitShop, "Orders so far: 0")
	g.run("cube volume backup now data") // A reader takes longer to notice than the log takes to be stored.
	g.own = append(g.own, "2027-01-04 14:03:20", before)
	g.follow(s)
}

func (g *guide) reboot(s section) {
	g.follow(s)
	g.machines["m2"].powerOff()
	g.powerOn("m2")
	g.await("cube node status | grep -c ' ready  *eligible '", "3")
	g.await(countMachines, "3 3")
	g.await(visitShop+" --connect-to ::10.77.0.2", "Sale today! Orders so far: 1")
}

// loseMachine destroys the first machine, with a database of 1 GB, while visitors place orders. The shop must be back
// with all of them before anybody runs the recipe's command.
func (g *guide) loseMachine(s section) {
	g.run("cube exec shop/db -- pgbench -U postgres -iq -s 68 shop; cube volume backup now data")
	g.await(isContinuous, "1")
	g.await(hasStandby, "1")
	if primary := g.run(findPrimary); primary != "m1" {
		g.t.Fatalf("the database is on %q, but the recipe loses m1", primary)
	}
	g.pointDNS("10.77.0.2", "10.77.0.3")
	orders := g.router.daemon(g.t, "sh", "-c", g.personalize(`until [ -e /run/closed ]; do
		now=$(date +%s.%N); `+visitShop+` -k -o /dev/null -d $now && echo $now; sleep 0.05; done; echo finished`))
	awaitOrders(g.t, orders, 200)
	g.await(hasStandby, "1")
	g.machines["m1"].powerOff()
	cut := time.Now()
	g.router.sh(g.t, "touch /run/closed")
	awaitText(g.t, "the visitor", "finished", orders.String)

	g.await(visitShop+" | grep -c Orders", "1")
	g.t.Logf("the site works %s after the power cut", time.Since(cut).Round(time.Second))
	stored := strings.Fields(g.run(queryShop + "'SELECT item FROM orders'"))
	for _, order := range regexp.MustCompile(`(?m)^\d{10}\.\d+$`).FindAllString(orders.String(), -1) {
		if !slices.Contains(stored, order) {
			g.t.Errorf("the order %s is lost", order)
		}
	}
	awaitText(g.t, "the chat", promoted, g.calls.String)

	const command = "cube node recover m1"
	const inTerminal = `echo y | script -qec '` + command + `' /dev/null | sed -E 's/\r|\x1b\[[0-9;]*[A-Za-z]//g; s,/N] ,&\n,'`
	s.text = strings.Replace(s.text, "$ "+command, "$ "+inTerminal, 1)
	g.follow(s)
	g.await(visitShop+" -d cup", "Thank you.")
	g.await("(cube node status; cube operator raft list-peers) | grep -cw m1", "0")
	g.run("cube exec shop/db -- pg_amcheck -U postgres --install-missing shop")
	g.await(isContinuous, "1")
}

// TestUpgradePostgres takes the shop to production with version 17, follows the recipe to 18, and goes back.
func TestUpgradePostgres(t *testing.T) {
	g := newGuideWithPostgres17(t)
	older := strings.NewReplacer("postgres:18", "postgres:17", "/var/lib/postgresql", "/var/lib/postgresql/data")
	for _, s := range g.sections("production.md")[:4] { // The later ones add machines.
		g.follow(section{s.title, older.Replace(s.text)})
	}
	g.upgradePostgres("daily-tasks.md", "shop.hcl")
}

// TestUpgradePostgresInCompose is like TestUpgradePostgres, for the same shop as a Compose project.
func TestUpgradePostgresInCompose(t *testing.T) {
	g := newGuideWithPostgres17(t)
	production := g.sections("production.md")
	g.follow(production[0]) // the machine
	g.follow(production[2]) // the store
	g.laptop.file(`# compose.yaml
name: shop
services:
  web:
    build: .
    deploy: {replicas: 2}
    restart: always
    environment: {DATABASE_URL: "postgres://postgres:pony@db/shop"}
    depends_on: {db: {condition: service_healthy}}
    x-cube:
      routes: [{host: ` + shopHost + `, port: 8080}]
      release: {command: python app.py migrate}
  db:
    image: postgres:17
    volumes: [data:/var/lib/postgresql/data]
    restart: always
    environment: {POSTGRES_DB: shop, POSTGRES_PASSWORD: pony}
    healthcheck: {test: pg_isready -h 127.0.0.1, interval: 1s, start_period: 1m}
volumes:
  data:
`)
	g.run("rm shop.hcl; cube run")
	g.await(visitShop, "Hello! Orders so far: 0")
	g.says(visitShop+" -d teapot", "Thank you.")
	g.upgradePostgres("compose.md", "compose.yaml")
}

// newGuideWithPostgres17 returns a guide with one machine, and the shop's files on the laptop.
func newGuideWithPostgres17(t *testing.T) *guide {
	g := newGuide(t, 1)
	g.publish("postgres:17")
	for _, b := range blocks(readRepositoryFile(t, "website/docs/getting-started.md")) {
		g.laptop.save(b)
	}
	return g
}

// upgradePostgres follows a page's recipe for a shop with one order, and then its way back.
func (g *guide) upgradePostgres(page, file string) {
	runs := func(image, orders string) {
		g.t.Helper()
		major := g.machines["m1"].sh(g.t, "docker run --rm %s printenv PG_MAJOR", image)
		g.says(queryShop+"'SELECT version()'", "PostgreSQL "+major)
		g.await(visitShop, "Hello! Orders so far: "+orders)
	}
	runs("postgres:17", "1")
	before := g.laptop.read(file)

	for _, s := range g.sections(page) {
		if s.title == upgradeRecipe {
			g.follow(s)
		}
	}
	g.says(visitShop+" -d cup", "Thank you.")
	runs("postgres:18", "2")
	g.says("cube volume backup rehearse data18 -- psql -U postgres shop -c 'TABLE orders'", "teapot")
	g.await("cube volume list | grep -c '^data18_shop .*continuous'", "1")
	g.await("cube status | grep -c Problems", "0")

	g.laptop.file(before)
	g.run("cube run -accept-loss data18_shop " + file)
	runs("postgres:17", "1")
}

// TestDocumentedPostgresCheck runs the check of task-file.md during an init script, and after it.
func TestDocumentedPostgresCheck(t *testing.T) {
	page := readRepositoryFile(t, "website/docs/reference/task-file.md")
	check := strings.ReplaceAll(regexp.MustCompile(`"pg_isready"[^\]]*`).FindString(page), ",", "")
	if check == "" {
		t.Fatal("the page has no check with pg_isready")
	}
	m := bootMachine(t, "vm").withDocker(t)
	m.loadImage(t, "cube/postgres:18", "postgres:18")
	script := write(t, "init.sh", "psql -c 'SELECT 1'; "+check+" && echo early: passed || echo early: failed")
	m.sh(t, "chmod a+r %s", script)
	log := m.daemon(t, "docker", "run", "--name", "db", "-e", "POSTGRES_PASSWORD=pony",
		"-v", script+":/docker-entrypoint-initdb.d/init.sh", "postgres:18")
	awaitText(t, "the database's log", "early: ", log.String)
	if !strings.Contains(log.String(), "early: failed") {
		t.Errorf("%s passes while init scripts run:\n%s", check, log)
	}
	awaitText(t, "the check", "passed", func() string {
		return m.sh(t, "docker exec db %s && echo passed || true", check)
	})
}
