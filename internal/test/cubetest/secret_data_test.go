package cubetest

import (
	"errors"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"cube/api"
	"cube/internal/test/memnet"
	"cube/internal/test/tier"
)

func TestSecretChangesUnderData(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		o := &operator{Cluster: New(t, 1, 1)}
		o.NodesReady(1, time.Minute)
		expect := func(value, line string, code int, want string) {
			t.Helper()
			o.stdin = value
			if s := o.cube(line); s.code != code || !strings.Contains(s.err, want) || (want == "" && s.err != "") {
				t.Fatalf("cube %s: got %+v, want exit code %d and %q", line, s, code, want)
			}
		}
		for _, name := range []string{"in-env", "in-file", "license", "smtp-password"} {
			expect("old", "secret set "+name, 0, "")
		}
		o.Submit(`job "shop" {
			task "db" {
				driver = "fake"
				env = {
					MYSQL_PASSWORD           = secret("in-env")
					MYSQL_ROOT_PASSWORD_FILE = "/secrets/in-file"
					KEY                      = secret("license")
					LDAP_PASSWORD            = secret("license")
				}
				secret "in-file" {}
				volume "data" { destination = "/data" }
			}
			task "web" {
				driver = "fake"
				env    = { SMTP_PASSWORD = secret("smtp-password") }
			}
		}`)
		o.Submit(fakeTask("reports", `env = { DB = secret("in-env"), SMTP = secret("smtp-password") }`))
		o.pause(30)
		expect("new", "secret set in-env", 1, "Nothing was changed. To go ahead, add -accept-loss shop/password")
		expect("new", "secret set in-file", 1, "Change it in the database first")
		expect("new", "secret set -accept-loss shop in-env", 1, "-accept-loss shop/password")
		expect("old", "secret set in-env", 0, "")
		expect("new", "secret set KEY", 0, `job "shop" has a variable KEY, but doesn't use this secret`)
		expect("new", "secret set smtp-password", 0, "")
		expect("new", "secret set license", 0, `task "db" has data`)
		expect("new", "secret set -accept-loss shop/password in-env", 0, "")
		for _, job := range []string{"shop", "reports"} {
			expect("", "task revert "+job+" 1", 0, `secret "in-env" keeps its current value`)
			status, _, err := o.Up().Job(t.Context(), job, api.Query{})
			o.Servers[0].check(err)
			if got := status.Job.SecretVersions(); got["in-env"] != 2 || got["smtp-password"] != 1 {
				t.Errorf("after a revert, %s has the versions %v", job, got)
			}
		}
		expect("", "task stop shop", 0, "")
		expect("", "secret revert in-env", 1, "-accept-loss shop/password")
		o.Servers[0].check(o.Up().DeleteSecret(t.Context(), "in-file", api.WriteMeta{}))
		expect("new", "secret set in-file", 1, "-accept-loss shop/password")
		expect("", "task stop -purge shop", 0, "")
		expect("newer", "secret set in-env", 1, "-accept-loss shop/password")
		expect("", "volume handover data_shop store", 0, "")
		expect("newer", "secret set in-env", 1, "-accept-loss store/password")
	})
}

func TestPasswordOfADeletedDatabaseMayChange(t *testing.T) {
	withImageVolumes(t, func(c *volumeImages) {
		file := func(password string) string {
			return fakeTask("db", outerVolume, `env = { MYSQL_PASSWORD = "`+password+`" }`)
		}
		o := &operator{Cluster: c.Cluster, dataModel: &dataModel{}}
		c.deploys(file("a"))
		o.expect(0, "stop db")
		c.refuses(file("b"), "MYSQL_PASSWORD")
		o.expect(0, "volume delete -accept-loss data_db data_db")
		c.deploys(file("b"))
	})
}

func TestPasswordChangesInAFile(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		o, dir := &operator{Cluster: New(t, 1, 1)}, t.TempDir()
		o.NodesReady(1, time.Minute)
		for _, step := range []struct{ inFile, inEnv, flags, refused string }{
			{`MYSQL_PASSWORD = "a"`, "NEO4J_AUTH=a\nSMTP_PASSWORD=a", "", ""},
			{`MYSQL_PASSWORD = "a"`, "NEO4J_AUTH=a\nSMTP_PASSWORD=b", "", ""},
			{`MYSQL_PASSWORD = "b"`, "NEO4J_AUTH=a", "", "MYSQL_PASSWORD"},
			{`MYSQL_PASSWORD = "a"`, "NEO4J_AUTH=b", "", "NEO4J_AUTH"},
			{`MYSQL_PASSWORD = "a"`, "NEO4J_AUTH=b", "-accept-loss db/password ", ""},
			{"", "NEO4J_AUTH=b\nMYSQL_PASSWORD=a", "", ""},
		} {
			file := fakeTask("db", `volume "data" { destination = "/data" }`, `env_file = ".env"`,
				"env = {"+step.inFile+"}")
			o.Servers[0].check(errors.Join(os.WriteFile(dir+"/db.hcl", []byte(file), 0o600),
				os.WriteFile(dir+"/.env", []byte(step.inEnv), 0o600)))
			s := o.cube("run " + step.flags + dir + "/db.hcl")
			if (s.code == 0) != (step.refused == "") || !strings.Contains(s.err, step.refused) {
				t.Fatalf("%+v: got %+v", step, s)
			}
			if moved := step.inFile == ""; moved != strings.Contains(s.err, "MYSQL_PASSWORD in another way") {
				t.Errorf("%+v: the warnings are %q", step, s.err)
			}
		}
	})
}

func TestPasswordChangesWithTheNameOfItsTask(t *testing.T) {
	withImageVolumes(t, func(c *volumeImages) {
		file := func(task, password string) string {
			return "job \"db\" {\n" + fakeTask(task, outerVolume, `env = { MYSQL_PASSWORD = "`+password+`" }`) + "}"
		}
		c.deploys(file("db", "a"))
		c.refuses(file("sql", "b"), "MYSQL_PASSWORD")
		c.deploys(file("sql", "a"))
	})
}

func TestRestoreNamesTheChangedPassword(t *testing.T) {
	tier.Slow(t)
	withOperator(t, 1, func(o *operator) {
		o.consents = true
		m := o.Clients[0]
		run := func(root string) {
			o.runOn(m, "default", strings.Replace(writingTask("sql", `backup { every = "6h" }`, ""), "APP",
				`MYSQL_PASSWORD = secret("pw"), MYSQL_ROOT_PASSWORD = "`+root+`", APP`, 1))
		}
		o.stdin = "old"
		o.must("secret set pw")
		run("a")
		o.stdin = "new"
		o.must("secret set pw")
		run("b")
		const revert = "secret revert -accept-loss sql/password pw "
		o.expect(0, "volume restore sql latest", revert+"1", "before MYSQL_ROOT_PASSWORD")
		o.pause(30)
		o.must(revert + "1")
		if s := o.expect(0, "volume recover sql_sql", revert+"2"); strings.Contains(s.err, "MYSQL_ROOT_PASSWORD") {
			o.t.Errorf("a warning about a password that fits: %s", s.err)
		}
		o.pause(90)
		o.must(revert + "2")
		o.lose(m)
		o.expect(0, "node recover "+m.Name, revert+"3")
	})
}

func TestRestoreFromBeforeTheHistoryOfItsJob(t *testing.T) {
	tier.Slow(t)
	withOperator(t, 1, func(o *operator) {
		o.consents = true
		source := func(edit int) string {
			return strings.Replace(writingTask("sql", `backup { every = "6h" }`, ""), "APP",
				fmt.Sprintf(`MYSQL_PASSWORD = "a", EDIT = "%d", APP`, edit), 1)
		}
		o.runOn(o.Clients[0], "default", source(0))
		for edit := 1; edit <= 12; edit++ {
			o.Submit(source(edit))
			o.pause(20)
		}
		o.expect(0, "volume restore sql latest", "older than the history")
	})
}
