package cubetest

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"cube/api"
)

// shopFile has an app with uploads, its database and a cron job. The app has the database's password too.
const shopFile = `
job "shop" {
  task "db" {
    driver = "fake"
    image  = %q
    volume "data" { destination = "/data" }
    update { min_healthy_time = "2s" }
    %s
  }
  task "web" {
    driver = "fake"
    image  = %[3]q
    env    = { POSTGRES_PASSWORD = "x" }
    volume "uploads" { destination = "/uploads" }
    port "http" { at = 80 }
    route "shop.test" { tls = "off" }
    update {
      auto_revert      = true
      min_healthy_time = "60s"
    }
  }
}
task "invoices" {
  type   = "batch"
  driver = "fake"
  image  = %[3]q
  periodic { crons = ["30 2 1 6 *"] }
}`

// reverter runs shopFile, and takes it back.
type reverter struct {
	*operator
	database string // further settings of that task
}

func withReverter(t *testing.T, test func(*reverter)) {
	withImageVolumes(t, func(c *volumeImages) {
		test(&reverter{operator: &operator{Cluster: c.Cluster, dir: c.t.TempDir(), extraPatience: 5 * time.Minute}})
	})
}

func (o *reverter) says(line string, code int, want ...string) {
	o.t.Helper()
	s := o.cube(line)
	for _, w := range append(want, "") {
		if s.code != code || !strings.Contains(s.out+s.err, w) {
			o.t.Fatalf("cube %s: want exit code %d and %q, got %+v", line, code, w, s)
		}
	}
}

func (o *reverter) write(name, text string) string {
	path := filepath.Join(o.dir, name)
	o.Servers[0].check(os.WriteFile(path, []byte(text), 0o600))
	return path
}

func (o *reverter) run(flags, db, app string) {
	o.t.Helper()
	o.says("run "+flags+" "+o.write("shop.hcl", fmt.Sprintf(shopFile, db, o.database, app)), 0)
}

// runs checks the tags of the database, the app and the cron job.
func (o *reverter) runs(want string) {
	o.t.Helper()
	var tags []string
	for _, name := range []string{"shop", "invoices"} {
		status, _, err := o.Up().Job(o.t.Context(), name, api.Query{})
		o.Servers[0].check(err)
		for _, task := range status.Job.Tasks {
			tag, _, _ := strings.Cut(task.Image, "@")
			tags = append(tags, tag)
		}
	}
	if got := strings.Join(tags, " "); got != want {
		o.t.Fatalf("the jobs have %s, want %s", got, want)
	}
}

func TestEverydayRevertAsksNothing(t *testing.T) {
	withReverter(t, func(o *reverter) {
		o.run("", "postgres:15", "app:1")
		o.run("", "postgres:15", "app:2")
		o.says("task restart shop", 0)
		o.says("task revert -dry-run shop", 0, `job "invoices" (from version 2 back to 1`, `task "web" has data`)
		o.runs("postgres:15 app:2 app:2")
		o.says("task revert shop", 0, `job "shop" (from version 3 back to 1`)
		o.runs("postgres:15 app:1 app:1")
		o.says("task revert invoices", 0)
		o.runs("postgres:15 app:2 app:2")
		o.says("task revert -alone shop", 0, `job "invoices" is not rolled back`)
		o.runs("postgres:15 app:1 app:2")
	})
}

func TestRevertOfADatabaseNeedsConsent(t *testing.T) {
	for image, settings := range map[string]string{
		"postgres": "", // Only the image says what it is.
		"own":      `env = { PGDATA = "/data" }`,
		"maria":    `env = { MARIADB_ROOT_PASSWORD = "x" }`,
	} {
		withReverter(t, func(o *reverter) {
			o.database = settings
			o.run("", image+":15", "app:1")
			o.run("", image+":17", "app:2")
			o.says("task revert shop", 1, "-keep-databases", "-accept-loss shop/downgrade")
			o.says("task revert invoices", 1, "-accept-loss shop/downgrade")
			o.runs(image + ":17 app:2 app:2")
			o.says("task revert -keep-databases shop", 0, "the database shop/db is not rolled back")
			o.runs(image + ":17 app:1 app:1")
			o.says("task inspect shop", 1, "no task file")
			o.says("task stop shop", 0)
			o.says("task revert shop 1", 1, "-accept-loss shop/downgrade")
			o.says("task revert -accept-loss shop/downgrade shop 1", 0)
			o.runs(image + ":15 app:1 app:1")
		})
	}
}

func TestRevertOfADatabaseInASidecarNeedsConsent(t *testing.T) {
	withReverter(t, func(o *reverter) {
		const sidecar = "sidecar \"sql\" {\nimage = %q\nvolumes = [\"data\"]\n}"
		o.database = fmt.Sprintf(sidecar, "postgres:15")
		o.run("", "own:1", "app:1")
		o.database = fmt.Sprintf(sidecar, "postgres:17")
		o.run("", "own:2", "app:2")
		o.says("task revert shop", 1, "postgres:17", "postgres:15", "-accept-loss shop/downgrade")
		o.says("task revert -keep-databases shop", 0, "the database shop/db/sql is not rolled back")
		o.runs("own:1 app:1 app:1")
		status, _, err := o.Up().Job(o.t.Context(), "shop", api.Query{})
		o.Servers[0].check(err)
		if image := status.Job.Task("db").Part("sql").Image; !strings.HasPrefix(image, "postgres:17") {
			o.t.Errorf("the sidecar has %s", image)
		}
	})
}

func TestAutoRevertLeavesAnUpgradedDatabase(t *testing.T) {
	withReverter(t, func(o *reverter) {
		o.run("", "postgres:15", "app:1")
		o.database = `config { run_for = "1s" }` // It never becomes healthy, so it can go back.
		o.run("-detach", "postgres:16", "app:2")
		o.pause(30)
		o.says("deployment fail shop", 0)
		o.runs("postgres:15 app:1 app:1")
		o.says("task revert invoices", 1, "no other stable version")
		o.pause(120)

		o.database = ""
		o.run("-detach", "postgres:17", "app:2")
		o.pause(30)
		o.says("deployment fail shop", 0)
		o.runs("postgres:17 app:1 app:1")
		o.says("task timeline shop", 0, "rolled back from the same run: invoices", "the database shop/db is not rolled back")
	})
}

func TestRevertOpensNoDatabaseUnasked(t *testing.T) {
	withReverter(t, func(o *reverter) {
		o.database = "port \"sql\" {\nstatic = 5432\npublic = true\n}"
		o.run("-accept-public 5432", "postgres:15", "app:1")
		o.database = ""
		o.run("-detach", "postgres:15", "app:2")
		o.says("deployment fail shop", 0)
		o.says("task revert shop", 1, "-accept-public 5432")
		o.runs("postgres:15 app:2 app:2")
		o.says("task revert -accept-public 5432 shop", 0)
		o.runs("postgres:15 app:1 app:1")
	})
}

func TestPruningStaysInItsNamespaces(t *testing.T) {
	withReverter(t, func(o *reverter) {
		file := func(job string) string {
			return fmt.Sprintf("variable \"env\" {}\njob %q {\nnamespace = var.env\n%s}", job, fakeTask("web"))
		}
		o.write("app.hcl", file("old"))
		o.says("run -prune -var env=production "+o.dir, 0)
		o.says("run -prune -var env=staging "+o.dir, 0)
		o.write("app.hcl", file("new"))
		o.says("run -prune -var env=staging "+o.dir, 0)
		o.says("task status -json production:old", 0, `"Stopped": false`)
		o.says("task status -json staging:old", 0, `"Stopped": true`)
	})
}

func TestStoppedArrayStartsOver(t *testing.T) {
	withReverter(t, func(o *reverter) {
		file := o.write("a.hcl", fakeTask("a", `type = "batch"`, "count = 4", "parallel = 1"))
		o.says("run -detach "+file, 0)
		for _, again := range []string{"run -detach " + file, "task revert -detach a current"} {
			o.says("task stop a", 0)
			o.says(again, 0, "starts over: all 4 instances")
		}
	})
}

func TestRevertKeepsANewerSecretOfAnotherJob(t *testing.T) {
	withReverter(t, func(o *reverter) {
		o.stdin = "old"
		o.says("secret set key", 0)
		for _, image := range []string{`image = "app:1"`, `image = "app:2"`} {
			file := fakeTask("shop", image) + fakeTask("invoices", image, `env = { KEY = secret("key") }`)
			o.says("run "+o.write("shop.hcl", file), 0)
		}
		o.stdin = "new"
		o.says("secret set key", 0)
		o.says("task revert shop", 0)
		o.runs("app:1 app:1")
		o.says("task inspect -json invoices", 0, `"key": 2`)
	})
}

func TestFailedRunReportsEachRolledBackJob(t *testing.T) {
	withReverter(t, func(o *reverter) {
		o.run("", "postgres:15", "app:1")
		o.extraPatience = 20 * time.Minute
		broken := o.write("shop.hcl", fmt.Sprintf(shopFile, "postgres:15", `config { run_for = "1s" }`, "app:2"))
		o.says("run "+broken, 2, `"invoices" version 2 was rolled back`, "job shop of the same run failed")
	})
}
