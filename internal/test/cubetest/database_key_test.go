package cubetest

import (
	"fmt"
	"strings"
	"testing"

	"cube/api"
	"cube/fsm"
)

const publicPort = "port \"p\" {\nstatic = %d\npublic = true\n}\n"

func TestFileSaysThatATaskIsNoDatabase(t *testing.T) {
	const key = "database = false"
	withReverter(t, func(o *reverter) {
		o.run("", "postgres:15", "app:1")
		o.run("", "postgres:17", "app:1")
		o.says("task revert shop", 1, "-accept-loss shop/downgrade", key)
		before := o.Runs("shop", 2, 0)

		o.database = key
		o.run("", "postgres:17", "app:1")
		for i, a := range o.Runs("shop", 2, 0) {
			if a.ID != before[i].ID {
				t.Errorf("the key has replaced the instance of %s", a.Task)
			}
		}
		o.says("task revert shop 1", 0)
		o.runs("postgres:15 app:1 app:1")

		o.database = `env = { POSTGRES_PASSWORD = "old" }`
		o.run("", "postgres:15", "app:1")
		for settings, consent := range map[string]string{
			`env = { POSTGRES_PASSWORD = "new" }`: "-accept-loss shop/password",
			fmt.Sprintf(publicPort, 5432):         "-accept-public 5432",
		} {
			o.says("run "+o.write("shop.hcl", fmt.Sprintf(shopFile, "postgres:15", settings, "app:1")), 1, consent, key)
		}
		o.database = fmt.Sprintf(publicPort, 5432) + `env = { POSTGRES_PASSWORD = "new" }` + "\n" + key
		o.run("", "postgres:15", "app:1")
	})
}

func TestFileSaysThatATaskIsADatabase(t *testing.T) {
	const key = "database = true"
	withReverter(t, func(o *reverter) {
		o.run("", "own:1", "app:1")
		o.run("", "own:2", "app:1")
		o.says("task revert -dry-run shop", 0, `task "db" has data`, key)
		o.database = key
		o.run("", "own:2", "app:1")
		o.says("task revert shop 1", 1, "-accept-loss shop/downgrade")

		o.database = fmt.Sprintf(publicPort, 7000) + key
		o.says("run "+o.write("shop.hcl", fmt.Sprintf(shopFile, "own:2", o.database, "app:1")), 1,
			"opens a database's port 7000", "-accept-public 7000")
		o.run("-accept-public 7000", "own:2", "app:1")
	})
}

// Until the servers have switched to FSM version 2, they can store what Cube guesses, but not the key.
func TestComposeFileCorrectsAGuess(t *testing.T) {
	const key = "x-cube: {database: false}"
	withDeployer(t, 1, func(o *deployer) {
		run := func(more string) string {
			return "run " + o.put("compose.yaml",
				project("", `db: {image: "postgres:18", restart: always, volumes: ["data:/data"]`+more+"}"))
		}
		fitsVersion1 := func() bool {
			status, _, err := o.Up().Job(o.t.Context(), "shop", api.Query{})
			o.Servers[0].check(err)
			_, err = (&fsm.Command{Body: &fsm.RegisterJobs{Jobs: []*api.Job{status.Job}}}).EncodeFor(1)
			return err == nil
		}
		o.says(run(""), 0)
		o.says(run(""), 0, "No changes")
		if !fitsVersion1() {
			o.fail("a file without the key has become a job that FSM version 1 can't store")
		}
		if s := o.cube(run(`, ports: ["5432:5432"]`)); s.code != 1 || !strings.Contains(s.err, key) {
			o.fail("want a refusal with %q, got %+v", key, s)
		}
		if s := o.cube(run(`, ports: ["5432:5432"], ` + key)); s.code != 0 {
			o.fail("the advice doesn't work: %+v", s)
		}
		if fitsVersion1() {
			o.fail("FSM version 1 accepts the key")
		}
	})
}
