package command

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"cube/api"
)

func (u user) neverSays(texts ...string) {
	u.t.Helper()
	for _, text := range texts {
		if screen := u.stdout.String() + u.stderr.String(); strings.Contains(screen, text) {
			u.t.Errorf("the output contains %q:\n%s", text, screen)
		}
	}
}

func TestTaskFileOfAnotherRepositoryNeedsConsent(t *testing.T) {
	withCluster(t, 1, func(u user) {
		home := seedDir{u, u.t.TempDir()}
		db := fakeTask("db", `volume "data" { destination = "/data" }`)
		for dir, url := range map[string]string{"shop": "git@example.com:acme/shop.git",
			"ci": "https://ci:hush@example.com/Acme/Shop", "blog": "https://ci:hush@example.com/acme/blog.git"} {
			home.write(dir+"/db.hcl", db)
			home.write(dir+"/web.hcl", fakeTask("web"))
			home.sh("cd " + dir + "; git init -q; git remote add origin " + url + "; " + commitAll + dir)
		}
		home.sh("git clone -q shop copy")
		u.t.Chdir(home.dir)
		u.types(0, "run", "shop")
		u.types(0, "run", "ci/db.hcl")
		u.types(0, "run", "copy/db.hcl")
		u.runs(0, db)
		u.types(0, "run", "blog/web.hcl")

		u.types(0, "task", "plan", "blog/db.hcl")
		u.shows("Needs -accept-loss db/origin")
		for _, source := range []string{"blog/db.hcl", "blog"} {
			u.types(1, "run", source)
			u.complains("belongs to the repository acme/shop, but this file is from acme/blog", "-accept-loss db/origin")
			u.neverSays("hush")
		}
		u.types(0, "run", "-accept-loss", "db/origin", "blog/db.hcl")
		u.types(0, "run", "blog/db.hcl")

		sub := api.Submission{Source: db, Repository: "https://ci:hush@example.com/acme/blog"}
		if _, err := u.c.Up().RegisterJobs(u.t.Context(), sub, api.WriteMeta{}); err != nil {
			u.t.Fatal(err)
		}
		if stored, _ := json.Marshal(u.job("db")); strings.Contains(string(stored), "hush") {
			u.t.Errorf("the token is stored: %s", stored)
		}
	})
}

func TestOlderCommitGetsAWarning(t *testing.T) {
	withCluster(t, 1, func(u user) {
		const warning = `which job "web" runs`
		home := seedDir{u, u.t.TempDir()}
		for _, version := range []string{"1", "2"} {
			home.write("new/web.hcl", fakeTask("web", `env { V = "`+version+`" }`))
			home.sh("cd new; git init -q; " + commitAll + version)
		}
		home.sh(`git clone -q new old; git -C old checkout -q -b old HEAD~
			git clone -q --depth 1 "file://$PWD/old" shallow`)
		quiet := func(args ...string) {
			u.t.Helper()
			u.types(0, append([]string{"run"}, args...)...)
			u.neverSays("Warning")
		}
		u.t.Chdir(home.dir)
		quiet("old/web.hcl")
		quiet("new/web.hcl")
		quiet("new/web.hcl")
		u.types(1, "task", "plan", "old/web.hcl")
		u.complains(warning)
		u.types(0, "run", "old/web.hcl")
		u.complains(warning)
		quiet("new/web.hcl")
		quiet("shallow/web.hcl")

		// A promotion deploys the commit of the other namespace, whichever is checked out.
		quiet("-namespace", "staging", "old/web.hcl")
		quiet("new/web.hcl")
		u.types(0, "run", "-from", "staging", "new/web.hcl")
		u.complains(warning)
	})
}

func TestOvertakenRunGetsNoAdvice(t *testing.T) {
	withCluster(t, 1, func(u user) {
		version := func(job string, n int, lines ...string) string {
			return fakeTask(job, append(lines, fmt.Sprintf(`env { V = "%d" }`, n))...)
		}
		for job, line := range map[string]string{"release": `release { args = ["migrate"] }`, "rollout": slowStart} {
			u.runs(0, version(job, 1))
			planned := fmt.Sprint(u.job(job).Job.ModifyIndex)
			wait := u.after(time.Second, func(other user) { other.runs(0, version(job, 3, line), "-detach") })
			u.runs(2, version(job, 2, line))
			wait()
			by := "overtaken by version 3 from " + u.job(job).Job.SubmittedBy
			u.shows(by)
			u.neverSays("again", "revert")

			u.runs(1, version(job, 2, line), "-check-index", planned)
			u.complains(by)
			u.neverSays("again", "revert")
		}

		// A revert of the job that has failed would also undo the newer run.
		u.runs(0, version("a", 1)+version("b", 1))
		defer u.after(time.Second, func(other user) { other.runs(0, version("a", 3), "-detach") })()
		u.runs(2, version("a", 2, slowStart)+version("b", 2, exits3))
		u.shows(`Job "a" version 2 was overtaken`)
		u.neverSays("To roll back")
	})
}
